# What ctdb and smbd say, and which shares lie in the shared file systems.
look_samba() {
	if running ctdb; then say ctdb; timeout -k 1 2 ctdb nodestatus 2>&1; printf 'code %s\n' $?; fi # `status` was seen to take 9 s
	if running smbd; then say sessions; sessions; smbd_listens || say smbd-deaf; fi
}

sessions() { # connections that are established to port 445 (hexadecimal 01BD): a count for IPv4, and one for IPv6
	grep -shc ': [0-9A-F]*:01BD [0-9A-F:]* 01 ' /proc/net/tcp /proc/net/tcp6
}

smbd_listens() { # a client is let in (0A: LISTEN). Other ports than 445 are not looked for
	! grep -sq ': [0-9A-F]*:01BD [0-9A-F:]* 0A ' /proc/net/tcp /proc/net/tcp6 || return 0
	case " $(timeout -k 1 5 testparm -s --parameter-name='smb ports' 2>/dev/null) " in '  ' | *' 445'[\ ,]* | *' tcp'[\ ,]*) return 1 ;; esac
}

shares_below() { # MOUNT...: of what `testparm -s` prints the shares in these file systems, each with its modules: SHARE|MODULES
	share='' where='' modules='' every=''
	while IFS= read -r line; do
		case $line in
		'['*']') in_mounts "$@"; share=${line#?} where='' modules=$every; share=${share%?} ;;
		'	path = '*) where=${line#*= } ;;
		'	vfs objects = '*) modules=${line#*= }; [ "$share" != global ] || every=$modules ;;
		esac
	done
	in_mounts "$@"
}
in_mounts() {
	for mount; do
		case $where/ in "$mount"/*) printf '%s|%s\n' "$share" "$modules"; return ;; esac
	done
}
