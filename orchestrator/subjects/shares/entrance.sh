# What decides whether a client gets as far as a share.
# Needs: node/smb_listeners.sh
with_entrance() { # FOLDER SMB_CONF try_shares ARGUMENT...
	local trial="$1" smb_conf="$2"
	shift 2
	"$@" && show_entrance "$trial" "$smb_conf"
}

show_entrance() { # FOLDER SMB_CONF: the settings are read again only if the shares were tried again
	local line binds=''
	[ -r "$2" ] && [ -d "${1%/*}" ] || return 0
	# shellcheck disable=SC3013 # dash and busybox have -nt
	if [ ! -e "$1.passed" ] || [ ! "$1.entrance" -nt "$1.passed" ]; then
		timeout -k 1 10 testparm -s --section-name=global "$2" >"$1.entrance.$$" 2>/dev/null </dev/null
		mv "$1.entrance.$$" "$1.entrance" || return
	fi
	printf '\n==entrance\n'
	while read -r line; do
		case $line in
		'bind interfaces only = '*) binds=yes ;;
		'guest account = '*) timeout -k 1 5 getent passwd -- "${line#*= }" >/dev/null; [ $? = 2 ] || continue ;; # only if it is missing
		'interfaces = '* | 'hosts '* | 'ntlm auth = '* | 'realm = '* | 'smb ports = '* | 'server m'??' protocol = '* | 'server role = '*) ;;
		*) continue ;;
		esac
		printf '%s\n' "$line"
	done <"$1.entrance"
	if smb_port_is_bound; then
		printf '==bound\n'
		ss -Hltn sport = 445
	elif [ -z "$binds" ]; then return 0; fi
	printf '==addresses\n'
	ip -o addr show
}
