# `orchestrate move`. With the tunable NoIPFailback, ctdb moves an address only if its node fails. Its leader's value counts.
# Needs: layers/act.sh layers/look.sh node/records.sh subjects/ctdb/failback.sh subjects/ctdb/held_addresses.sh
record_move() { # TEXT: the emptied node, and the addresses that it had. Empty: ctdb spreads them again
	set_record "$ADDRESSES_MOVED_FILE" "$1" || return
	running ctdb || return 0 # the event script sets the tunable at its start
	if [ -n "$1" ]; then ctdb setvar NoIPFailback 1; return; fi
	rm -f "$MAY_BE_EMPTY" $FAILBACK_WAITS_FILE
	owner_forbids_failback || set_on_all_nodes NoIPFailback 0 || return
	! ctdb runstate running >/dev/null || await 30 ctdb ipreallocate
}

take_addresses() { # ADDRESS...
	local own_number address
	ctdb nodestatus && own_number=$(ctdb pnn) && set_on_all_nodes NoIPFailback 1 || return
	for address; do # 30 s as TakeoverTimeout. A move that fails half way leaves the address on no node
		ctdb -t 30 moveip "$address" "$own_number" || { ctdb ipreallocate; return 1; }
	done
	await 30 ctdb ipreallocate || return # only this runs the event at which the old node has the clients told
	for address; do
		held_addresses | grep -qF "$address/" && continue
		printf 'ctdb has taken %s away again. It keeps no address in place if ctdb.tunables has IPAllocAlgorithm=0\n' "$address"
		return 1
	done
}
