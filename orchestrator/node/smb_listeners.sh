smb_port_is_bound() { # port 445 (hexadecimal 01BD) is open only at single addresses, as with `bind interfaces only`. It starts no process
	local table here state
	for table in /proc/net/tcp /proc/net/tcp6; do
		[ ! -r "$table" ] || while read -r _ here _ state _; do
			case $here/$state in
			*[!0]*:01BD/0A) return 0 ;;
			*:01BD/0A) return 1 ;;
			local_address/* | */0A) ;;
			*) break ;; # listeners come first
			esac
		done <"$table"
	done
	return 1
}
