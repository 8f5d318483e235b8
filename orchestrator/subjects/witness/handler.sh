# The part of orchestrate-fence for a cluster with a witness. No agent decides, because the peer may have won and written.
#   --give-way RESOURCE GENERATIONS   over SSH from the frozen peer: prints "outdated" or "taken-over"
#   --ask-witness NAME [force]        for a take-over: 0 when NAME has lost and left; 76 if it is back
#   --shut-out NAME                   after a boot: NAME cannot serve, because this node served last
#   --try-witness                     tries it once, and keeps the result for `orchestrate status`
#   --watch-witness                   does the same every $TRY_SECONDS
# $WITNESSED has the resources that the witness decides about.

# A loser may still be spared by its peer, if the network was only away for a moment.
RESET_AFTER_SECONDS=30
# fail2ban allows an address five failures in ten minutes, and both nodes may have the same one.
REFUSED_AGAIN_SECONDS=600

arbiter_mode() {
	case ${1:-} in
	--service) raise_priority; mode_service ;;
	--give-way) mode_give_way "$2" "${3:-}" ;;
	--ask-witness) mode_ask_witness "$2" "${3:-}" ;;
	--shut-out) mode_shut_out "$2" ;;
	--try-witness) try_witness || fail "$witness_error" ;;
	--watch-witness) mode_watch_witness ;;
	--silent | --if-off) fail 'only the witness decides which node goes on' ;;
	*) common_mode "$@" ;;
	esac
}

# Clients wait for the handler, so it goes before the load of the node. But the kernel starts it outside of all units, where nice -20
# leaves all services together 1 % of a core. A guard without real-time priority would then miss the watchdog.
raise_priority() { [ -e "$NOT_REAL_TIME_FILE" ] || renice -20 -p $$ >/dev/null; }

arbiter_accepts_off() { # a person's word does not count against the witness
	read_round
	[ "$round_outcome" != lost ]
}

arbiter_allows_promotion() { # without a ticket, it rests on the record that this node served last, or on a person
	read_round
	[ "$round_outcome" = won ] || [ ! -e "$TICKET_FILE.$DRBD_RESOURCE" ]
}

# -- the round ---------------------------------------------------------------------------------------------------------

learn_outcome() { # take|show [SECONDS]: the answer counts only if this node is still in the same round
	read_round
	local asked_about="${round:-none}"
	ask_witness "$1" "$asked_about" "${2:-}" || return
	(
		flock 7
		read_round
		if [ "$round $round_outcome" = "$asked_about open" ] && [ "$witness_answer" != open ]; then
			write_round "$round" "$witness_answer" "$round_wait"
		fi
	) 7>"$ROUND_FILE.lock"
	read_round
}

win_round() { # [SECONDS]: if it fails, $witness_error says why
	read_round
	if [ "$round_outcome" = open ] && ! learn_outcome take "${1:-}"; then
		witness_error="the witness does not answer: $witness_error"
		return 1
	fi
	case $round_outcome in
	won) return 0 ;;
	lost) witness_error="$victim has won at the witness" ;;
	gone) witness_error='the witness has forgotten the round' ;;
	open) witness_error='the witness cannot write to its /tmp' ;;
	*) witness_error='this node has no round at the witness' ;;
	esac
	return 1
}

# -- the frozen Primary ------------------------------------------------------------------------------------------------

arbiter_try() { # TIME
	read_clock
	# A busy node may be too slow for the first limits at every try, so they grow with the freeze
	local seconds="$((5 + (now - $1) / 200))"
	[ "$seconds" -le 30 ] || seconds=30
	if win_round "$seconds"; then
		# A service of the peer is taken over only after the winner has waited, so that peer is not recorded yet
		if serves_everything; then record_off; fi
		go_on_because "this node has won at the witness, and $DRBD_RESOURCE goes on without $victim"
		return
	fi
	record_failure "$witness_error"
	start_pings
	wait # for the pings
	case $(ask_peer_to_give_way "$(print_generations "$DRBD_RESOURCE")") in
	outdated) peer_gave_way; return ;;
	taken-over) reset_unless_connected "$victim has taken over" ;;
	esac
	if [ "$round_outcome" = lost ] && ! may_still_be_spared; then reset_unless_connected "$witness_error"; fi
}

serves_everything() {
	local resource code=0
	for resource in $WITNESSED; do
		[ "$resource" = "$DRBD_RESOURCE" ] || drbdadm role "$resource" | grep -q ^Primary || code=1
	done
	return $code
}

may_still_be_spared() { # the time counts from the first call
	local lost_at=''
	read_clock
	[ -s "$RUN/lost.$$" ] || echo "$now" >"$RUN/lost.$$"
	read -r lost_at <"$RUN/lost.$$"
	[ $((now - lost_at)) -lt $((RESET_AFTER_SECONDS * 100)) ]
}

reset_unless_connected() { # WHY: the frozen writes were never confirmed, and only a reset drops them. A sync would hang
	is_connected "$DRBD_RESOURCE" && return
	log "$1, so this node resets itself"
	timeout 3 journalctl --sync
	echo b >/proc/sysrq-trigger
	reboot -f -n
}

print_generations() { # RESOURCE: the current identifier of each volume, without the digit that tells the role
	timeout 10 drbdadm get-gi "$1" 2>/dev/null | sed -n "s/^\([0-9A-F]\{15\}\)[0-9A-F]:.*/\1/p" | tr '\n' .
}

# -- the standby -------------------------------------------------------------------------------------------------------

# It gives way only if it has the same data as the caller, because it may have won, served, and become Secondary again.
mode_give_way() { # RESOURCE GENERATIONS
	local own
	await_disconnect "$1" || return
	case $(timeout 10 drbdadm role "$1" 2>/dev/null) in Primary*) echo taken-over; return ;; esac
	[ ! -e "$FORCING_OUT_FILE" ] || { echo taken-over; return; }
	rm -f "$TICKET_FILE.$1"
	own=$(print_generations "$1")
	[ -n "$own" ] && [ -n "$2" ] || return
	if [ "$own" = "$2" ]; then
		drbdadm outdate "$1" && echo outdated
	elif drbdadm get-gi "$1" | grep -q ":${2%%.*}"; then
		echo taken-over
	fi
}

mode_ask_witness() { # NAME FORCE: with FORCE the peer is still connected, and serves no client
	local force="$2" began="$now" again=''
	find_victim name "$1"
	if last_try_failed; then again=yes; fi
	win_round "${again:+15}" || { echo "$witness_error" | tee "$FAILED_FILE.$victim" >&2; return 1; }
	rm -f "$FAILED_FILE.$victim"
	log "this node has won at the witness, and waits $round_wait s until $victim has left"
	if [ -n "$force" ]; then
		force_peer_out || return 1
		read_clock
		began=$now
	fi
	# An agent only shortens the wait. After a failed try the network may be back, with both nodes alive
	! has_agent || ({ [ -n "$again" ] && [ -z "$force" ] && answers_ping; } || switch_off "$began") </dev/null >/dev/null 2>&1 &
	until is_known_off || [ $((now - began)) -ge $((round_wait * 100)) ]; do
		! peer_is_connected || fail "$victim is connected again" 76
		sleep 0.5
		read_clock
	done
	cancel_agent
	record_off && clear_request && log "$victim is shut out"
}

force_peer_out() {
	local resource
	: >"$FORCING_OUT_FILE"
	for resource in $WITNESSED; do drbdadm disconnect --force "$resource"; done
	! peer_is_connected || { rm "$FORCING_OUT_FILE"; return 1; }
}

peer_is_connected() {
	local resource
	for resource in $WITNESSED; do ! is_connected "$resource" || return 0; done
	return 1
}

mode_shut_out() { # NAME
	find_victim name "$1"
	record_off && log "$victim is shut out, because this node served last"
}

# -- while all is well -------------------------------------------------------------------------------------------------

try_witness() { # the record is written only if it changes
	local result recorded=''
	if learn_outcome show || { sleep 1; learn_outcome show; }; then
		result="answers $witness_boot"
	else
		result="$witness_fault $witness_error"
	fi
	[ ! -r "$LAST_TRY_FILE" ] || read -r recorded <"$LAST_TRY_FILE"
	case $recorded in
	"$result"*"$witness_habit") ;;
	*)
		[ -z "$witness_answer" ] || result="$result $(print_route)${witness_habit:+ $witness_habit}"
		echo "$result" >"$LAST_TRY_FILE.$$" && mv "$LAST_TRY_FILE.$$" "$LAST_TRY_FILE"
		;;
	esac
	[ -n "$witness_answer" ]
}

mode_watch_witness() {
	local pause="$REFUSED_SECONDS"
	while :; do
		if try_witness || [ "$witness_fault" = unfit ]; then
			sleep "$TRY_SECONDS"
			pause=$REFUSED_SECONDS
		elif [ "$witness_fault" = refuses ]; then
			sleep "$pause"
			pause=$REFUSED_AGAIN_SECONDS
		else
			sleep 5
		fi
	done
}

print_route() { # "through-peer" if the other node is the gateway to the witness
	local address gateway
	address=$(getent ahosts "$(sed -n 's/^HostName //p' "$WITNESS_LOGIN")" | sed 's/ .*//;q')
	gateway=$(ip route get "$address" | sed -n 's/.* via \([^ ]*\) .*/\1/p')
	find_peer && grep "^$victim " "$LISTS/+addresses" | grep -qwF "${gateway:-no-gateway}" && echo through-peer || echo direct
}
