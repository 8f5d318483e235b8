# The modes that exist with every arbiter. DRBD's exit codes are those of fence-peer in drbd.conf(5).
#   (no argument)             for the lock manager, with "node=ID" on stdin: 0 when the node is off
#   --drbd                    for DRBD below GFS2: 7 when the peer is off
#   --service                 for DRBD below a service: 4 when the peer cannot become Primary, 7 when it is off
#   --node NAME [ADDRESS...]  switches it off without a delay: 76 if its service answers at an address before that
#   --cycle NAME              switches it off, and on again
#   --status NAME [SECONDS]   prints what each agent says: 3 if the node is off, 1 if an agent fails. With SECONDS, no
#                             agent is started a second time only to tell its own limit
#   --rehearse                0 if it finds its peer and can ask DRBD, as --drbd and --service do first
#   --ack NAME                a person has switched it off, or seen that it is off
#
# The arbiter's handler.sh defines four functions:
#   arbiter_mode ARGUMENT...  runs a mode of its own, or calls `common_mode`
#   arbiter_try TIME          one try of a Primary that is frozen since then. If it succeeds, it calls `go_on_because`
#                             or records the peer as off
#   arbiter_accepts_off       a record that the peer is off counts
#   arbiter_allows_promotion  orchestrate may promote this node, whose peer is recorded as off

mode_node() { # NAME ADDRESS...
	find_victim name "$1"
	shift
	has_agent || fail "$victim has no fence agent: switch it off by hand, then: orchestrate fence-ack $victim"
	switch_off_unless_it_serves "$now" "$@" || fail "$level_errors"
	# If the lock manager is told before it has lost the node, it asks again
	await_loss_of_member && record_off && release_locks || exit
	clear_request # the lock manager has now killed its helper, which would have done this
	return 0
}

mode_cycle() { # NAME
	leave_off=yes
	mode_node "$@"
	rm -f "$OFF_FILE.$victim" # from here on it may run again
	[ -n "$tried_levels" ] || tried_levels=1 # another caller has switched it off
	switch_on || fail "$agent_error"
	log "$victim is on again ($device_name on)"
}

mode_status() { # NAME [SECONDS]
	local device level levels_off='' levels_not_off='' code=0
	find_victim name "$1"
	has_agent || return 0
	agent_pid_suffix=asking
	for device in $(list_devices); do
		select_device "$device"
		[ "$device_timeout" != 0 ] || device_timeout=${2:-0}
		ask_agent status
		if [ -n "$power_state" ]; then echo "$device_name says $power_state"; else echo "$agent_error" >&2; code=1; fi
		case $power_state in
		OFF) levels_off="$levels_off $device_level" ;;
		*) levels_not_off="$levels_not_off $device_level" ;;
		esac
	done
	for level in $levels_off; do
		case "$levels_not_off " in *" $level "*) ;; *) return 3 ;; esac
	done
	return $code
}

mode_rehearse() {
	find_peer || fail "$LISTS/nodes names no other node"
	drbdadm role "$DRBD_RESOURCE" >/dev/null
}

mode_ack() { # NAME
	find_victim name "$1"
	falls_silent drbd || fail "$victim still answers at $pinged_address, so it is not off"
	await_loss_of_member && declare_off "a human says so" confirmed && cancel_agent && release_locks && clear_request
}

common_mode() {
	case ${1:-} in
	--drbd) mode_drbd ;;
	--service) mode_service ;;
	--node) shift; mode_node "$@" ;;
	--cycle) shift; mode_cycle "$@" ;;
	--status) mode_status "$2" "${3:-}" ;;
	--rehearse) mode_rehearse ;;
	--ack) mode_ack "$2" ;;
	*) mode_lock_manager ;;
	esac
}

main() {
	[ -d "$RUN" ] || mkdir -p "$RUN"
	read_clock
	called_as=${1:-}
	arbiter_mode "$@"
}

main "$@"
