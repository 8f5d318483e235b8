# The addresses that this node has, and those that its ctdb is to spread.
# Needs: node/look.sh subjects/ctdb/held_addresses.sh
look_unheld() {
	say addresses-held; held_addresses
	say addresses-listed; [ ! -r "$PUBLIC_ADDRESSES" ] || copy "$PUBLIC_ADDRESSES"
	read -r uptime _ </proc/uptime; say end "$uptime"
}
