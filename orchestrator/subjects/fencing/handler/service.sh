# Below a service, DRBD freezes a Primary that has lost its peer, until `mode_service` exits. The arbiter decides when.
ON_NODE=/etc/orchestrate/node

await_disconnect() { # RESOURCE: DRBD refuses to mark a copy as Outdated until it has noticed that the link is dead
	for _ in 1 2 3 4 5 6 7 8 9 10 11 12; do
		is_connected "$1" || break
		sleep 0.4
	done
	! is_connected "$1"
}

ask_peer_to_give_way() { # ARGUMENT, or "": prints the answer. Only after a ping, because a login to a dead node fails slowly
	local node login address port sudo=''
	[ -r $ON_NODE/peers ] && [ -r $ON_NODE/key ] && has_answered || return 1
	while read -r node login address port; do [ "$node" != "$victim" ] || break; done <$ON_NODE/peers
	[ "$login" = root ] || sudo='sudo -n '
	timeout -k 1 20 ssh -n -F /dev/null -i $ON_NODE/key -o UserKnownHostsFile=$ON_NODE/known_hosts -o BatchMode=yes \
		-p "$port" -l "$login" "$address" "$sudo$0 --give-way $DRBD_RESOURCE${1:+ $1}" | tail -n 1
}

# A try runs in the background, so it tells `mode_service` by a file that this node may go on.
go_on_because() { echo "$1" >"$RUN/gave.$$"; } # REASON
peer_gave_way() { go_on_because "$victim has marked its $DRBD_RESOURCE as Outdated"; }

exit_unless_primary() {
	local seconds role
	# DRBD does not ask again, so a handler that gives up on a busy node leaves it frozen
	for seconds in 10 60 900; do role=$(timeout $seconds drbdadm role "$DRBD_RESOURCE" 2>/dev/null) && break; done
	case $role in
	Primary*) return ;;
	Secondary*) log "DRBD $DRBD_RESOURCE is not promoted without $victim, which may have newer data. Type: orchestrate status" ;;
	*) log "DRBD $DRBD_RESOURCE waits for $victim, because \`drbdadm role\` fails here. Type: orchestrate status" ;;
	esac
	exit 1
}

try_to_go_on() { # TIME: in the background, so that a person's `fence-ack` is heard while an agent hangs
	: >"$RUN/trying.$$"
	(arbiter_try "$1"; rm -f "$RUN/trying.$$") &
	while [ -e "$RUN/trying.$$" ] && ! off_since "$1"; do
		read_clock
		# Each sleep starts a process, which on a slow node takes the processor from the try
		if [ $((now - $1)) -lt 1000 ]; then sleep 0.1; else sleep 1; fi
	done
}

end_freeze() { clear_request; read_clock; echo "$1 $now" >"$FROZE_FILE"; } # TIME at which it began

mode_service() {
	local since reason
	find_peer || exit 1
	orchestrate_promotes && is_known_off && arbiter_allows_promotion && exit 7
	exit_unless_primary
	record_request "DRBD $DRBD_RESOURCE"
	read_clock
	since=$now
	rm -f "$RUN/gave.$$" "$RUN/lost.$$" # of an earlier process with this number
	until is_connected "$DRBD_RESOURCE"; do
		try_to_go_on "$since"
		if [ -s "$RUN/gave.$$" ]; then
			read -r reason <"$RUN/gave.$$"
			rm "$RUN/gave.$$"
			end_freeze "$since"
			log "$reason"
			exit 4
		fi
		await_off "$since" 2 && { end_freeze "$since"; exit 7; }
	done
	end_freeze "$since"
	log "DRBD $DRBD_RESOURCE has $victim again: nobody is shot"
	exit 1
}
