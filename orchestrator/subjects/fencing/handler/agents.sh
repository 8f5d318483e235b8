# The part of orchestrate-fence for a cluster in which a node goes on when its peer is Outdated or has no power.
#   --give-way RESOURCE   over SSH from the frozen peer: marks the copy here as Outdated
#   --silent NAME         for a take-over: switches it off. A second try exits with 76 if the node answers again
#   --if-off NAME         after a boot: 0 if its agents say that it is off. Nothing is switched

# A standby that has lost the Primary on every network fences at once. The Primary waits, so that they do not both go off.
STANDBY_FIRST_SECONDS=5

# Set by `power_is_off`: an agent has reached its power switch.
switch_answers=''

arbiter_mode() {
	case ${1:-} in
	--give-way) mode_give_way "$2" ;;
	--silent) mode_silent "$2" ;;
	--if-off) mode_if_off "$2" ;;
	*) common_mode "$@" ;;
	esac
}

arbiter_accepts_off() { :; }
arbiter_allows_promotion() { :; }

arbiter_try() { # TIME
	local asked='' delay=0
	if peer_left_without_disk; then go_on_because "$(say_peer_is_spared)"; return; fi
	ping_briefly
	if has_answered; then
		asked=yes
		peer_gives_way && return
	fi
	power_is_off && return
	[ -z "$asked" ] && peer_gives_way && return # on a busy node the answer to a ping comes late
	# If the switch of both networks restarts, no agent answers. The wait begins when one does
	[ -n "$switch_answers" ] || { record_failure "$agent_error"; return; }
	# With a service on each node both are Primary, and the first node of cluster.toml survives
	case $(drbdadm role all 2>/dev/null) in Secondary* | *"${NEWLINE}Secondary"*) delay=${victim_delay%.*} ;; esac
	start_pings
	await_off "$1" $((STANDBY_FIRST_SECONDS + delay)) && return
	is_connected "$DRBD_RESOURCE" && return
	has_answered || ping_briefly
	peer_gives_way && return
	[ -e "$LEAVING_FILE" ] || is_connected "$DRBD_RESOURCE" || switch_off "$1"
}

ping_briefly() { start_pings; sleep 0.2; }

peer_gives_way() { # after `start_pings`
	has_answered && [ "$(ask_peer_to_give_way '')" = outdated ] || return
	peer_gave_way
	return 0 # a peer that has given way is spared, even if that cannot be written down
}

power_is_off() { # after `start_pings`
	switch_answers=''
	on_some_level device_is_off && ! has_answered && declare_off "its power switch says so" found
}

device_is_off() {
	ask_agent status
	[ -z "$power_state" ] || switch_answers=yes
	[ "$power_state" = OFF ]
}

mode_give_way() { # RESOURCE: DRBD refuses it on a Primary
	await_disconnect "$1" && rm -f "$TICKET_FILE.$1" && { drbdadm outdate "$1" || has_no_disk "$1"; } && echo outdated
}

# A dead disk cannot be marked. Without a ticket and an attached disk, this node is as it would be after a fence and a boot.
has_no_disk() { # RESOURCE: it is down, or a Secondary whose volumes are all Diskless
	local listed
	listed=$(timeout 10 drbdsetup events2 --now all) || return
	case $listed in *'exists -'*) ;; *) return 1 ;; esac
	! echo "$listed" | grep -F -e "exists resource name:$1 " -e "exists device name:$1 " | grep -qv -e ' role:Secondary' -e ' disk:Diskless'
}

mode_silent() { # NAME
	find_victim name "$1"
	if last_try_failed; then # the network may have been away, and be back with both nodes alive
		start_pings
		power_is_off && return
		[ -n "$switch_answers" ] || fail "$agent_error"
		rm -f "$FAILED_FILE.$victim"
		for _ in 1 2; do ! answers_ping || fail "$victim answers again at $pinged_address" 76; done
	fi
	switch_off "$now" || fail "$level_errors"
}

mode_if_off() { # NAME
	find_victim name "$1"
	start_pings
	power_is_off && return
	if [ -n "$switch_answers" ]; then echo "$victim has power"; else echo "$agent_error"; fi
	return 1
}
