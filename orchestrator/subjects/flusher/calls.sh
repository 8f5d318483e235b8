# Looks at the flusher's unit, and installs it.
# Needs: node/own_unit.sh
look_flusher() { # UNIT-TEXT: prints what is wrong, each line with its kind
	local line
	if [ ! -d /run/systemd/system ]; then
		printf 'cannot-run systemd\n'
	elif [ ! -x /usr/bin/python3 ]; then
		printf 'cannot-run python3\n'
	elif [ ! -e "$unit_path" ]; then
		case $(readlink -f /usr/bin/python3) in *python3.[0-8]) printf 'cannot-run Python 3.9\n' ;; *) printf 'missing\n' ;; esac
	else
		has_unit "$1" || printf 'older\n'
		if [ -r "$FLUSHER_FILE" ]; then
			while IFS= read -r line; do printf '%s\n' "$line"; done <"$FLUSHER_FILE"
		else
			systemctl -q is-active "$unit" || printf 'stopped\n'
		fi
	fi
}

# FUNCTION ARGUMENT...: the old program has to stand down before its files go. That gives its mounts the option `sync`.
after_stopping() { { [ ! -e "$unit_path" ] || systemctl stop "$unit"; } && "$@"; }

install_flusher() { replace_unit "$@" && look_flusher "$1"; } # UNIT-TEXT [PATH CONTENT]...

if_flusher_has() { # MOUNTS FUNCTION ARGUMENT...: a mount on each line. Another cluster.toml may describe the shares of these nodes
	[ -e "$folder/mounts" ] && grep -qxF "$1" "$folder/mounts" || return 0
	shift
	"$@"
}
