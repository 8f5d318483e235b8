# The programs, files and daemons that a node has.
# Needs: layers/look.sh node/look.sh subjects/gfs2/look.sh
look_stack() { # PROGRAMS UNITS: what is missing, and what runs
	say packages
	for tool in $1; do
		case $tool in
		*/*) has_library "$tool" ;;
		*) have "$tool" ;;
		esac || printf 'missing %s\n' "$tool"
	done
	say services
	for service in $2; do running "$service" && printf 'running %s\n' "$service"; done
}

has_library() { # PATH below the distribution's folder for libraries
	for place in /usr/lib/*-linux-*/ /usr/lib64/ /usr/lib/; do [ ! -e "$place$1" ] || return 0; done
	return 1
}

look_files() { # PATH...: a shell reads a file byte by byte, and one tail reads them all; it heads each with "==> PATH <=="
	there=''
	for path; do
		if [ -r "$path" ]; then there="$there $path"; else say absent "$path"; fi
	done
	[ -z "$there" ] || { printf '\n'; tail -v -n +1 $there; }
	[ ! -e /etc/exports.d/orchestrate.exports ] || say has-exports
	say devicesfile
	if uses_devicesfile; then copy /etc/lvm/devices/system.devices; fi
}
