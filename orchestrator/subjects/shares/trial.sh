# Whether the shares open. Nobody's password is known here, so a second smbd with the node's settings lets a guest in (trial_smbd.sh).
# Whatever touches a share's folder may wait in the kernel. It then keeps a lock, so that no second one joins it.
# Needs: subjects/shares/closed_folders.sh

# always|if-changed SCRIPT FOLDER SETTINGS VERSION SMB_CONF [NAME PATH]...: SETTINGS: the smb.conf of that smbd, whose files are in FOLDER.
try_shares() {
	local when="$1" script="$2" folder="$3" settings="$4" version="$5" conf="$6" inputs='' passed=''
	shift 6
	command -v smbclient >/dev/null || { printf '==untried\nsmbclient is not installed\n'; return; }
	[ -r "$conf" ] && { [ -d "${folder%/*}" ] || mkdir -p "${folder%/*}"; } || return 0
	read_inputs "$@" || { printf '==untried\n'; return; }
	[ ! -r "$folder.passed" ] || read -r passed <"$folder.passed"
	[ "$when" = always ] || [ "$passed" != "$inputs" ] || return 0
	# The settings of some hundred shares are too long for an argument.
	printf '%s\n' "$settings" | timeout $((40 + $#)) flock "$folder.lock" unshare --net --ipc --pid --fork --kill-child \
		sh -c "$script" sh "$folder" "$@" >"$folder.$$" 2>&1
	case $? in
	0) printf '%s\n' "$inputs" >"$folder.passed" ;;
	1) rm -f "$folder.passed"; cat "$folder.$$" ;;
	*) printf '==untried\n'; tail -n 2 "$folder.$$" ;;
	esac
	rm -f "$folder.$$"
}

# [NAME PATH]..., into $inputs: all that can make a share refuse. Of a share's folder only that it is there, because its times change with its files.
# It names the folders above them that keep all users out, because the guest of the trial is root.
read_inputs() {
	local left="$(($# / 2))" name times above
	while [ "$left" -gt 0 ]; do
		set -- "$@" "$2"
		case $2 in "$folder"/* | [!/]*) above='' ;; *) above=$2 ;; esac
		while above=${above%/*} && [ -n "$above" ]; do
			case " $* " in *" $above/ "*) ;; *) set -- "$@" "$above/" ;; esac
		done
		shift 2
		left=$((left - 1))
	done
	timeout 3 flock -w 2 -E 124 "$folder.reading" stat -L -c '%i:%A:%.9Z %n' -- "$conf" /etc/samba/* /etc/passwd /etc/group \
		/usr/lib*/samba/vfs /usr/lib/*/samba/vfs "$@" >"$folder.inputs.$$" 2>/dev/null </dev/null
	[ $? != 124 ] && inputs=$version && while read -r times name; do
		case $times:$name in *:d????????[-T]:*/) ! admits_only_root "$name" || printf '==closed %s\n' "${name%/}" ;; esac
		case $times:$name in */samba/vfs) ;; *:d?????????:*) times=${times%%:*} ;; esac
		inputs="$inputs,$times"
	done <"$folder.inputs.$$"
	rm -f "$folder.inputs.$$"
	[ -n "$inputs" ]
}
