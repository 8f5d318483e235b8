# Moving the addresses off this node, and stopping ctdb.
stop_addresses() { # ctdb has smbd put the clients' durable handles aside, and the other node tells the clients
	flush_drbd_mounts
	if running ctdb; then timeout -k 1 30 ctdb disable && await 20 holds_no_address && return; fi
	$EVENT_SCRIPT ended
}
holds_no_address() { [ -z "$(held_addresses)" ]; }

# The record of a durable handle lies only on the node that has used it last. So ctdb stays until the clients have taken theirs along.
stop_ctdb() {
	if [ -e "$EVENT_SCRIPT" ]; then
		await 20 no_client_needs_this_node >/dev/null
		! some_node_serves || timeout -k 1 10 ctdb stop # a leader that only ends is waited for, and clients with it
	fi
	service stop ctdb
}
some_node_serves() { timeout -k 1 5 ctdb nodestatus all | grep -q ' OK$'; }
no_client_needs_this_node() {
	some_node_serves || return 0
	! timeout -k 1 5 ctdb cattdb smbXsrv_open_global.tdb |
		sed -n "/^dmaster: $(timeout -k 1 5 ctdb pnn)\$/,/^data(/p" | grep -q '^data([1-9]'
}
