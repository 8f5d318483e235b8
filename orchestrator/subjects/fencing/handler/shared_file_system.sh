# Below GFS2, both DRBD and the lock manager (dlm_controld) ask for a fence, and both follow one rule. The first node of
# cluster.toml is switched off only after fence_delay seconds, so it survives if the two nodes lose each other.
COROSYNC=/etc/corosync/corosync.conf

# When the lock manager saw the victim join and fail, in whole seconds since boot. Set by `read_membership`.
joined_at='' failed_at=''

# -- what the lock manager knows ---------------------------------------------------------------------------------------

read_membership() { # fails if the lock manager does not know the victim
	local members rest
	members=$(timeout 2 dlm_tool status 2>/dev/null)
	rest=${members#*"${NEWLINE}node $victim_id "? add }
	[ "$rest" != "$members" ] || return
	joined_at=${rest%% *}
	rest=${rest#* fail }
	failed_at=${rest%% *}
	case $joined_at in '' | *[!0-9]*) return 1 ;; esac
}

is_known_off() { # a record does not count if the victim has been a member since
	if read_membership; then off_since $(((joined_at + 1) * 100)); else [ -r "$OFF_FILE.$victim" ] && ! has_lock_connection; fi
}

off_since_it_joined() { # DRBD noticed the same loss first, and had the victim switched off
	read_membership || return
	case $failed_at in '' | *[!0-9]*) return 1 ;; esac
	# A node that is off stays a member for 2.2 tokens at most, so a much older record is about another loss
	off_since $(((joined_at + 1) * 100)) && off_since $(((failed_at - 150) * 100))
}

polls_until_loss() { # of half a second each: corosync needs 2.2 tokens, and gets ten seconds more
	local token
	token=$(sed -n 's/^[[:space:]]*token:[[:space:]]*//p' $COROSYNC 2>/dev/null)
	echo $((${token:-5000} * 22 / 5000 + 20))
}

await_loss_of_member() { # a node that the cluster still hears then is not off
	local polls
	polls=$(polls_until_loss)
	while :; do
		case $(timeout 5 dlm_tool status 2>/dev/null) in *"node $victim_id M "*) ;; *) return 0 ;; esac
		[ "$polls" -gt 0 ] || break
		polls=$((polls - 1))
		sleep 0.5
	done
	rm -f "$OFF_FILE.$victim"
	echo "the cluster still hears $victim: it is not off; was it another one's power?" >&2
	return 1
}

release_locks() {
	case $(timeout 5 dlm_tool status 2>/dev/null) in
	*"node $victim_id X "* | *"fence $victim_id "*) timeout 5 dlm_tool fence_ack "$victim_id" ;;
	esac
}

still_needs_fence() { # fails if DRBD has its peer again, and the lock manager does not wait for a fence
	is_connected "$DRBD_RESOURCE" || return 0
	case $(timeout 2 dlm_tool status 2>/dev/null) in *"${NEWLINE}fence $victim_id "*) ;; *) return 1 ;; esac
}

lacks_majority() { # TIME: a third node votes, and it is not yet known to be on this node's side
	local members ring
	grep -q ' votes$' "$LISTS/nodes" || return 1
	members=$(timeout 2 dlm_tool status 2>/dev/null)
	ring=${members#*ring seq }
	ring=${ring%%"$NEWLINE"*}
	[ "${ring%% *}" = "${ring##* }" ] || return 0 # quorum and members are not of one moment
	case $members in
	*"quorate 1"*"node $victim_id X "* | *"quorate 1"*"fence $victim_id "*) return 1 ;;
	*"quorate 1"*) read_clock; [ $((now - $1)) -lt 6000 ] ;; # only the link of DRBD is dead. After a minute the delay decides
	esac
}

# -- the rule ----------------------------------------------------------------------------------------------------------

device_answers() { ask_agent status; case $? in 0 | 2) ;; *) return 1 ;; esac; } # an agent exits with 2 for a node that is off
device_is_off_within() { device_timeout=$1; ask_agent status; [ "$power_state" = OFF ]; } # SECONDS

give_head_start() { # TIME SECONDS: it ends early if the victim is off, as after a power cut
	local timer="$RUN/waits.$$"
	[ "$2" != 0 ] || return 0
	: >"$timer"
	(sleep "$2"; rm -f "$timer") &
	! on_some_level device_is_off_within "$2" || return 0
	while [ -e "$timer" ] && ! off_since "$1"; do sleep 0.3; done
}

fence_after_delay() { # TIME SECONDS
	has_agent || { off_since "$1"; return; }
	if [ "$2" != 0 ] && last_try_failed; then
		on_some_level device_answers || return 1 # the delay begins when the power switch is back
	fi
	give_head_start "$1" "$2"
	switch_off "$1"
}

# -- the two callers ---------------------------------------------------------------------------------------------------

try_in_background() { # TIME DELAY: succeeds as soon as the victim is off. So a person need not wait for an agent that hangs
	local polls=600 # three minutes. A further try waits for the lock of one that takes longer
	: >"$RUN/trying.$$"
	(fence_after_delay "$1" "$2"; rm -f "$RUN/trying.$$") &
	while [ -e "$RUN/trying.$$" ] && [ "$polls" -gt 0 ]; do
		off_since "$1" && return 0
		polls=$((polls - 1))
		sleep 0.3
	done
	await_off "$1" 3
}

mode_drbd() {
	local since began delay=0
	if [ -n "${DRBD_PEER:-}" ]; then find_victim name "$DRBD_PEER"; else find_peer || exit 1; fi
	orchestrate_promotes && is_known_off && exit 7
	renice -n -10 -p $$ >/dev/null 2>&1 # the loss also wakes a supervisor, for which no client waits. The agents inherit this
	if peer_left_without_disk; then # if it was still a member, the lock manager has it fenced
		log "$(say_peer_is_spared)"
		exit 4
	fi
	record_request "DRBD ${DRBD_RESOURCE:-?}"
	read_clock
	since=$((now - 1000)) # DRBD notices a dead peer late, so the lock manager may have had it switched off already
	stop_locks_in_background "$since"
	wait_out_flap "$since"
	[ "$flap_end" != lost ] || [ "$victim_method" = manual ] || give_head_start "$since" "$victim_delay"
	read_clock
	began=$now
	while [ "$flap_end" != connected ] && still_needs_fence; do # a further loss gets a handler of its own
		if lacks_majority "$began"; then
			await_off "$since" 1 && { clear_request; exit 7; }
		else
			try_in_background "$since" "$delay" && { clear_request; exit 7; }
			delay=$victim_delay # a later try waits again, because both nodes may get their power switches back at once
		fi
	done
	clear_request
	log "DRBD ${DRBD_RESOURCE:-?} has $victim again: nobody is shot"
	exit 1
}

has_only_unfinished_copies() {
	local disks disk
	disks=$(timeout 2 drbdadm dstate all 2>/dev/null) && [ -n "$disks" ] || return
	for disk in $disks; do [ "${disk%%/*}" = Inconsistent ] || return; done
}

# The lock manager has dropped the victim's file locks by now, and with them that of ctdb's leader. It does not wait for ctdb.
tell_ctdb() {
	[ -x "$CTDB_EVENT_SCRIPT" ] || return 0
	("$CTDB_EVENT_SCRIPT" fenced || log "ctdb was not told that $victim is off, so it waits for its own time-out") </dev/null >/dev/null 2>&1 &
}

mode_lock_manager() { # after a failure the lock manager asks again
	local key value id=''
	while IFS='=' read -r key value; do [ "$key" != node ] || id=$value; done
	find_victim id "$id"
	[ -z "$victim_votes" ] || { log "dlm asks to fence $victim"; exit 0; } # it has no disk to write to
	if has_only_unfinished_copies; then # this node could not serve alone, so it spares the only good copy
		off_since_it_joined || await_off "$now" 2
		exit
	fi
	record_request dlm
	if off_since_it_joined; then
		clear_request
		log "$victim has been off since it was a member"
	elif has_agent; then
		fence_after_delay "$now" "$victim_delay" || return
	else
		await_off "$now" 10 && clear_request || return
	fi
	tell_ctdb
}
