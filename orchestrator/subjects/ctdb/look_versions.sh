# The versions of ctdb and smbd. While nothing is installed or restarted, this starts no process.
# Needs: node/look.sh subjects/samba/answers.sh
look_ctdb_version() {
	local ctdb_pid=''
	[ ! -r /run/ctdb/ctdbd.pid ] || read -r ctdb_pid </run/ctdb/ctdbd.pid
	say_version ctdbd "$ctdb_pid" /etc/ctdb/ctdb.tunables
}
look_smbd_version() { # SMB_CONF
	find_smbd || smbd_pid=''
	say_version smbd "$smbd_pid" "$1"
}

# SETTINGS: "any" if the owner has switched the daemon's own check off.
version_of_ctdbd() { if grep -qsi '^[[:space:]]*AllowMixedVersions[[:space:]]*=[[:space:]]*1' "$1"; then echo any; else timeout -k 1 10 ctdb version; fi; }
version_of_smbd() {
	case $(timeout -k 1 10 testparm -s --parameter-name='allow unsafe cluster upgrade' "$1") in
	Yes) echo any ;;
	*) timeout -k 1 10 /usr/sbin/smbd --version ;;
	esac
}

say_version() { # PROGRAM PID SETTINGS
	local record="$VERSION_FILE.$1" installed='' noted_pid='' noted=''
	[ -e "/usr/sbin/$1" ] || return 0
	if is_newer_than_all "$record" /usr/sbin /var/lib/dpkg/status "$3"; then read -r installed <"$record"; fi
	if [ -z "$installed" ]; then
		installed=$("version_of_$1" "$3" 2>/dev/null) || return 0
		note_version "$record" "$installed"
	fi
	say version "$1"; printf 'installed %s\n' "$installed"
	[ -n "$2" ] && [ -e "/proc/$2/exe" ] || return 0
	[ ! -r "$record.running" ] || read -r noted_pid noted <"$record.running"
	if [ "$noted_pid" = "$2" ]; then printf 'running %s\n' "$noted"
	elif [ "/proc/$2/exe" -ef "/usr/sbin/$1" ]; then note_version "$record.running" "$2 $installed"
	else printf 'replaced\n'; fi
}
note_version() { { printf '%s\n' "$2" >"$1"; } 2>/dev/null; } # FILE TEXT: if that fails, the next look asks again

is_newer_than_all() { # FILE OTHER...: a package manager renames a new program into its folder, and that changes the folder's time
	local newest="$1" other; shift
	[ -r "$newest" ] || return
	for other; do [ ! -e "$other" ] || [ "$newest" -nt "$other" ] || return; done
}
