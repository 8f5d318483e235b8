# What DRBD needs around it on a node: its resource file and a quiet boot.
# Needs: node/lease.sh
write_file() { # PATH CONTENT: whole or not at all; what was there is kept beside it
	mkdir -p "${1%/*}" && printf '%s' "$2" >"$1.new" && sync "$1.new" || return
	[ -e "$1" ] && { cp -p "$1" "$1.before" && sync "$1.before" || return; }
	mv "$1.new" "$1" && sync "${1%/*}"
}

define() { # FILE NAME CONTENT [OPTION...]: the file that defines it, if drbdadm can read it, alone and with all others. The options are for a connection that runs
	local file had globals code name
	file=$1 had=no globals='global { usage-count no; disable-ip-verification; }'
	shift
	[ -e "$file" ] && had=yes
	case $2 in *shared-secret*) umask 077 ;; esac # nobody else on the node may read it
	if [ $old = no ]; then # 8.3 has no such option
		case $2 in *include*\;* | *global*'{'*) globals='' ;; esac # /etc/drbd.conf has its own, or has it read
		mkdir -p "${file%/*}" && printf '%s\n%s' "$globals" "$2" >"$file.try" || return
		$adm -c "$file.try" dump >/dev/null || { code=$?; rm -f "$file.try"; return $code; }
		rm -f "$file.try"
	fi
	write_file "$file" "$2" || return
	name=$1
	shift 2
	[ $old = yes ] || $adm dump "$name" >/dev/null || {
		code=$?
		if [ $had = yes ]; then mv "$file.before" "$file"; else rm -f "$file"; fi
		sync "${file%/*}"
		printf '%s is as it was before\n' "$file"
		return $code
	}
	[ $# = 0 ] || $adm net-options "$@" "$name"
}

quiet_boot() { # UNIT-OR-LINK...: nothing but orchestrate may connect DRBD
	local units='' unit service
	for unit; do
		case $unit in
		/etc/rc*)
			service=${unit##*/S[0-9][0-9]}
			if command -v chkconfig >/dev/null; then chkconfig "$service" off; else update-rc.d "$service" disable; fi || return ;;
		*) units="$units ${unit##*/}" ;;
		esac
	done
	[ -z "$units" ] || systemctl disable $units # all in one: it reads every unit anew each time
}
