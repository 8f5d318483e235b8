# Keeps ctdb from giving addresses to a node that has come back, for as long as a client of the other node would lose an open file by that.
# With the tunable NoIPFailback, ctdb moves an address only if its node fails. So this never delays a failover.
# Needs: subjects/ctdb/held_addresses.sh
MAY_BE_EMPTY=/run/ctdb/orchestrate.may-be-empty # from ctdb's start or the loss of an address, until this node is seen to have one

monitor_failback() { # in the monitor event, just before it finds this node healthy
	local open_files
	[ -e $MAY_BE_EMPTY ] || return 0
	if [ -e $ADDRESSES_MOVED_FILE ] || owner_forbids_failback; then
		[ ! -e $FAILBACK_WAITS_FILE ] || rm $FAILBACK_WAITS_FILE
	elif [ -n "$(held_addresses)" ] || ! has_several_addresses; then
		{ [ ! -e $FAILBACK_WAITS_FILE ] || allow_failback; } && rm $MAY_BE_EMPTY
	elif open_files=$(timeout -k 1 10 smbstatus --locks --numeric); then
		if printf '%s\n' "$open_files" | has_file_that_cannot_move; then postpone_failback; else allow_failback; fi
	fi
}
has_several_addresses() { [ -r "$PUBLIC_ADDRESSES" ] && [ "$(grep -c '^[^#]*/' "$PUBLIC_ADDRESSES")" -gt 1 ]; }

# A file stays open if its client may cache the handle and the writes. Each of the two ends when a second client opens that file.
has_file_that_cannot_move() { grep -Eq '^[0-9:.]+ +[0-9]+ +[^ ]+ +0x[0-9a-f]+ +(RDWR|WRONLY) +(NONE|LEVEL_II|EXCLUSIVE |LEASE\((R|RH|RW)?\))'; }

postpone_failback() { set_on_all_nodes NoIPFailback 1 && mkdir -p "${FAILBACK_WAITS_FILE%/*}" && true >$FAILBACK_WAITS_FILE; }

# The other node may still have the tunable from before this node has booted.
allow_failback() {
	set_on_all_nodes NoIPFailback 0 || return
	[ -e $FAILBACK_WAITS_FILE ] || return 0
	rm $FAILBACK_WAITS_FILE
	setsid -f timeout -k 1 60 ctdb ipreallocate >/dev/null 2>&1 # it cancels the monitor event
}

owner_forbids_failback() { grep -qsi '^[[:space:]]*NoIPFailback[[:space:]]*=[[:space:]]*1' /etc/ctdb/ctdb.tunables; }

set_on_all_nodes() { # TUNABLE VALUE: on those that are connected, because the value of ctdb's leader counts
	local number
	for number in $(timeout -k 1 10 ctdb -X nodestatus all | sed -n 's/^|\([0-9][0-9]*\)|[^|]*|0|.*/\1/p'); do
		timeout -k 1 10 ctdb -n "$number" setvar "$1" "$2" || return
	done
}
