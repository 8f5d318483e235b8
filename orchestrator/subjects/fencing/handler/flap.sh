# A link that is away for a moment costs no node. Both Primaries are frozen meanwhile, and DRBD sends their unconfirmed writes again
# when it connects. So DRBD's handler waits for that, as long as corosync has not lost the victim.
# Both nodes go by corosync, and so end their waits together. Their pings could differ, which would undo the first node's head start.

# DRBD tries to connect every 10 s, give or take 3.
RECONNECT_SECONDS=20
# Set by `wait_out_flap`.
flap_end=''

is_still_member() { has_lock_connection && ! has_left_corosync; }

connect_after_lost_address() { # DRBD goes StandAlone if its own address is missing. No other StandAlone is ended here
	case $(timeout 5 drbdadm cstate "$DRBD_RESOURCE" 2>/dev/null) in StandAlone*) ;; *) return ;; esac
	case $(timeout 5 dmesg 2>/dev/null | grep -E "drbd ${DRBD_RESOURCE}[ :].*(bind before|Handshake)" | tail -n 1) in
	*'bind before'*) timeout 5 drbdadm connect "$DRBD_RESOURCE" >/dev/null 2>&1 ;; # it fails until the address is back
	esac
}

wait_out_flap() { # TIME: into $flap_end, "connected", "off", or "lost" if the victim may still run
	local ends no_power="$RUN/no-power.$$"
	flap_end=lost
	is_still_member || return
	read_clock
	ends=$((now + RECONNECT_SECONDS * 100))
	rm -f "$no_power" # of an earlier process with this number
	if has_agent; then note_if_without_power "$no_power" </dev/null >/dev/null 2>&1 & fi
	until [ -e "$no_power" ] || off_since "$1"; do
		still_needs_fence || { flap_end=connected; return; }
		read_clock
		[ "$now" -lt "$ends" ] && is_still_member || return
		connect_after_lost_address
		for _ in 1 2 3 4 5; do [ -e "$no_power" ] || sleep 0.1; done # between two polls, whose programs cost more
	done
	flap_end=off
}

note_if_without_power() { # FILE: to be run in the background
	agent_pid_suffix=asking
	on_some_level device_is_off_within $RECONNECT_SECONDS && : >"$1"
}
