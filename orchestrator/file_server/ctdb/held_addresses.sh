# The addresses that ctdb has put on this node.
PUBLIC_ADDRESSES=/etc/ctdb/public_addresses
held_addresses() { # a line for each: ADDRESS/PREFIX INTERFACE
	[ -r $PUBLIC_ADDRESSES ] || return 0
	on_links=$(ip -o addr show)
	while read -r address interface; do
		case $address in */*) case $on_links in *" $address "*) printf '%s %s\n' "$address" "$interface" ;; esac ;; esac
	done <$PUBLIC_ADDRESSES
}
