# The addresses that ctdb has put on this node.
PUBLIC_ADDRESSES=/etc/ctdb/public_addresses
CUT_OFF=/run/ctdb/orchestrate.cut-off # .INTERFACE: "here" or "there", while this node or its partner lacks that network (network.sh)
held_addresses() { # a line for each: ADDRESS/PREFIX INTERFACE
	[ -r $PUBLIC_ADDRESSES ] || return 0
	on_links=$(ip -o addr show)
	while read -r address interface; do
		case $address in */*) case $on_links in *" $address "*) printf '%s %s\n' "$address" "$interface" ;; esac ;; esac
	done <$PUBLIC_ADDRESSES
}

cut_off_nodes() { # a line for each network: here|there
	for note in "$CUT_OFF".*; do
		[ -r "$note" ] && read -r where <"$note" && printf '%s\n' "$where"
	done
	return 0
}
