# Moving the addresses off this node, and stopping ctdb.
# Needs: layers/act.sh layers/look.sh subjects/ctdb/held_addresses.sh
stop_addresses() { # ctdb has smbd put the clients' durable handles aside, and the other node tells the clients
	flush_drbd_mounts
	end_hung_ctdb || return
	if running ctdb; then timeout -k 1 30 ctdb disable && await 20 holds_no_address && return; fi
	$EVENT_SCRIPT ended
}
holds_no_address() { [ -z "$(held_addresses)" ]; }

# The record of a durable handle lies only on the node that has used it last. So ctdb stays until the clients have taken theirs along.
stop_ctdb() {
	end_hung_ctdb || return
	if [ -e "$EVENT_SCRIPT" ] && running ctdb; then
		! some_node_serves || give_up_lead
		await 20 no_client_needs_this_node >/dev/null
		! some_node_serves || timeout -k 1 10 ctdb stop
	fi
	service stop ctdb
}

# It keeps its addresses. As the leader it also keeps the cluster's lock, so that the other node cannot serve either.
end_hung_ctdb() {
	[ -e $CTDB_SILENT_FILE ] && ctdb_hangs || return 0
	[ ! -e "$EVENT_SCRIPT" ] || $EVENT_SCRIPT ended || return # before the other node takes them, even if ctdbd cannot be killed
	systemctl kill -s KILL ctdb && service stop ctdb
}

# The other node misses a leader only after 5 to 10 s (ctdb.conf(5), "leader timeout"). If this node has stopped by then, all SMB
# clients wait that long for its records. While it still runs, they notice only the recovery that follows the election.
give_up_lead() {
	local own suppressed
	own=$(timeout -k 1 5 ctdb pnn) && [ "$(timeout -k 1 10 ctdb leader)" = "$own" ] || return 0
	timeout -k 1 5 ctdb setleaderrole off && await 30 has_other_leader "$own" >/dev/null
	timeout -k 1 5 ctdb setleaderrole on # the stop may still fail
	# For a time after one recovery, the leader starts no other. Clients would wait for that, too
	timeout -k 1 10 ctdb ipreallocate && suppressed=$(timeout -k 1 5 ctdb getvar RerecoveryTimeout) && sleep "${suppressed##* }"
}
has_other_leader() { # OWN_PNN: and its recovery has ended
	case $(timeout -k 1 10 ctdb status) in *"Leader:$1"*) return 1 ;; *"Recovery mode:NORMAL"*Leader:[0-9]*) ;; *) return 1 ;; esac
}

some_node_serves() { timeout -k 1 5 ctdb nodestatus all | grep -q ' OK$'; }
no_client_needs_this_node() {
	some_node_serves || return 0
	! timeout -k 1 5 ctdb cattdb smbXsrv_open_global.tdb |
		sed -n "/^dmaster: $(timeout -k 1 5 ctdb pnn)\$/,/^data(/p" | grep -q '^data([1-9]'
}
