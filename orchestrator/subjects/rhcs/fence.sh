#!/bin/sh
# orchestrate-fence for cman. Written by orchestrate; called by DRBD (fence-peer). fenced is the one who shoots: DRBD waits until it
# has, so a node that was lost is shot once, whoever notices first.
#   orchestrate-fence --drbd          for DRBD: 7 when the peer is off (drbd.conf(5), fence-peer)
#   orchestrate-fence --node NAME     by hand: `orchestrate fence NAME`
#   orchestrate-fence --status NAME   by hand: `orchestrate check --test-fencing`
#   orchestrate-fence --ack NAME      by hand: `orchestrate fence-ack NAME`: a human has switched it off, or seen that it is
#   orchestrate-fence --off NAME      for `up`, which knows that it is off: fenced, which is about to ask, is told
# /etc/orchestrate/fence/nodes: ID NAME METHOD
NODES=/etc/orchestrate/fence/nodes RUN=/run/orchestrate
[ -e /run ] || RUN=/var/run/orchestrate # RHEL 6; its boot empties that
[ -d $RUN ] || mkdir -p $RUN
PATIENCE=60 # seconds DRBD waits for cman to notice what DRBD has noticed

told() { echo "orchestrate-fence: $*" >/dev/kmsg; }

of_node() { # NAME: into $id, $name and $method
	while read -r id name method; do [ "$name" = "$1" ] && return 0; done <$NODES
	echo "orchestrate-fence: no node $1 in $NODES" >&2
	return 1
}

peer() { # the one of the two that is not this one
	read -r me </proc/sys/kernel/hostname
	while read -r id name method; do [ "$name" != "$me" ] && return 0; done <$NODES
	return 1
}

stamp() { # keep it for those who ask later
	read -r uptime _ </proc/uptime
	echo "${uptime%%.*}${uptime##*.}" >"$RUN/new.$name.$$" && mv "$RUN/new.$name.$$" "$RUN/off.$name"
	rm -f "$RUN/asked.$name"
	told "$name is off ($1)"
}

letter() { # cman's for that node: M a member, X not
	timeout 5 cman_tool nodes -F id,type 2>/dev/null | while read -r number type _; do [ "$number" = "$id" ] && echo "$type"; done
}

ask_fenced() { # into $fenced: quiet (who is no member has been fenced), gone (none runs here) or busy
	domain=$(timeout 5 fence_tool ls 2>/dev/null)
	case $?$domain in
	0*"victim count  0"*"wait state    none"*) fenced=quiet ;;
	1) fenced=gone ;;
	*) fenced=busy ;;
	esac
}

fenced_done() { # asked twice: cman calls a node lost a moment before fenced has heard of it
	ask_fenced
	[ $fenced = quiet ] && sleep 2 && ask_fenced && [ $fenced = quiet ]
}

tell_fenced() { # NAME SECONDS: it is off. What is typed waits for fenced's question, and not for long: it must not answer a later one
	ask_fenced
	tries=$(($2 / 5))
	while [ $fenced = busy ] && [ $tries -gt 0 ]; do
		echo absolutely | timeout 5 fence_ack_manual "$1" >/dev/null
		tries=$((tries - 1))
		ask_fenced
	done
	[ $fenced != busy ]
}

for_drbd() {
	peer || exit 1
	# promoted alone by orchestrate, which knows that the peer is off and was not seen since
	[ -r "$RUN/promoting.$DRBD_RESOURCE" ] && read -r pid <"$RUN/promoting.$DRBD_RESOURCE" && [ -d "/proc/$pid" ] && [ -r "$RUN/off.$name" ] && exit 7
	read -r uptime _ </proc/uptime
	echo "${uptime%%.*}${uptime##*.} DRBD" >"$RUN/asked.$name"
	told "DRBD ${DRBD_RESOURCE:-?} asks to fence $name"
	waited=0
	while :; do
		case $(timeout 5 drbdadm cstate "$DRBD_RESOURCE" 2>/dev/null) in Connected*) rm -f "$RUN/asked.$name"; exit 1 ;; esac
		case $(letter) in
		X) fenced_done && { stamp "fenced says so"; exit 7; } ;;
		M) [ $waited -lt $PATIENCE ] || [ "$method" = manual ] || { fence_node "$name" && stamp fence_node && exit 7; } ;;
		esac
		waited=$((waited + 1))
		sleep 1
	done
}

case ${1:-} in
--drbd) for_drbd ;;
--node)
	of_node "$2" || exit 1
	[ "$method" = agent ] || { echo "$2 has no fence agent: switch it off by hand, then: orchestrate fence-ack $2" >&2; exit 1; }
	fence_node "$2" && stamp fence_node
	;;
--status) of_node "$2" && { [ "$method" = manual ] || grep -q "fence_$2" /etc/cluster/cluster.conf; } ;; # fence_node can only shoot
--ack)
	of_node "$2" || exit 1
	tell_fenced "$2" 25 || { echo "fenced does not take it: fence_tool ls" >&2; exit 1; }
	stamp "a human says so"
	;;
--off) tell_fenced "$2" 110 ;;
*) echo "usage: orchestrate-fence --drbd | --node NAME | --status NAME | --ack NAME | --off NAME" >&2; exit 2 ;;
esac
