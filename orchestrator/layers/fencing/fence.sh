#!/bin/sh
# orchestrate-fence: switches a node of the cluster off. Written by orchestrate; called by dlm_controld (fence_all; "node=ID" on
# stdin) and by DRBD (fence-peer; the peer in the environment), so that both shoot by one rule: the first node of cluster.toml
# is shot only after the others have waited fence_delay seconds, so of two nodes that lose each other the first survives.
#   orchestrate-fence                 for dlm_controld: 0 when the node is off
#   orchestrate-fence --drbd          for DRBD: 7 when the peer is off (drbd.conf(5), fence-peer)
#   orchestrate-fence --service       for DRBD below a service: 4 when the peer has marked its copy as Outdated, 7 when it is off
#   orchestrate-fence --give-way RES  for that, over SSH from the peer: mark the copy here as Outdated
#   orchestrate-fence --silent NAME   for a take-over: as --node, but a second try spares a node that answers again
#   orchestrate-fence --if-off NAME   after a boot: 0 if its agents say that it is off. Nothing is switched
#   orchestrate-fence --node NAME     by hand: `orchestrate fence NAME`, without a delay
#   orchestrate-fence --node NAME ADDRESS...   for a take-over: 76 if a service answers at one of them before the node is off
#   orchestrate-fence --cycle NAME    for `orchestrate recover-splitbrain`: off, and on again: a node whose file system hangs
#   orchestrate-fence --status NAME   by hand: `orchestrate check --test-fencing`: what each agent says. 3: the node is off; 1: one fails
#   orchestrate-fence --ack NAME      by hand: `orchestrate fence-ack NAME`: a human has switched it off, or seen that it is
# With a third node that only votes, DRBD's side waits for the majority: who is cut off alone shoots nobody.
# /etc/orchestrate/fence/nodes: ID NAME METHOD AGENT ACTION TIMEOUT DELAY [votes]
# +devices there: NAME LEVEL AGENT OPTIONS TIMEOUT. OPTIONS is a file there; TIMEOUT 0: the agent's own. All of a level have to succeed.
# +addresses there: NAME ADDRESS...: a node that answers at one of them is not off, whoever says so.
HOME_OF=/etc/orchestrate/fence RUN=/run/orchestrate
COROSYNC=/etc/corosync/corosync.conf
[ -d $RUN ] || mkdir -p $RUN

uptime_now() { read -r uptime _ </proc/uptime; uptime=$((${uptime%.*} * 100 + 1${uptime#*.} - 100)); } # hundredths of a second

of_node() { # FIELD VALUE: the line of that node, into its variables
	while read -r id name method agent action limit delay votes; do
		case $1 in id) key=$id ;; *) key=$name ;; esac
		[ "$key" = "$2" ] && return 0
	done <$HOME_OF/nodes
	echo "orchestrate-fence: no node $2 in $HOME_OF/nodes" >&2
	return 1
}

other() { # DRBD 9 gives its handler no name: of the two that have disks it is the one that is not this one
	read -r me </proc/sys/kernel/hostname
	while read -r id name method agent action limit delay votes; do [ "$name" = "$me" ] || [ -n "$votes" ] || return 0; done <$HOME_OF/nodes
	return 1
}

told() { echo "orchestrate-fence: $*" >/dev/kmsg; }

asks() { # WHO waits until this node is off: told once, and kept for `orchestrate status`, with the time of the first
	uptime_now
	first=$uptime others=
	if [ -r "$RUN/asked.$name" ]; then read -r first others <"$RUN/asked.$name"; else rm -f "$RUN/failed.$name"; fi
	case " $others " in *" $1 "*) return ;; esac # dlm asks every second
	echo "$first $others $1" >"$RUN/new.$name.$$" && mv "$RUN/new.$name.$$" "$RUN/asked.$name"
	told "$1 asks to fence $name"
}

nobody_asks() { rm -f "$RUN/asked.$name" "$RUN/failed.$name"; }

off_since() { # STAMP: was it seen off after that moment
	[ -r "$RUN/off.$name" ] && read -r at <"$RUN/off.$name" && [ "$at" -ge "$1" ]
}

membership() { # when the lock manager had this node $joined and $lost, in whole seconds since boot; 1 if it does not know it
	members=$(timeout 2 dlm_tool status 2>/dev/null)
	joined=${members#*"
node $id "? add }
	[ "$joined" != "$members" ] || return
	lost=${joined#* fail } joined=${joined%% *}
	lost=${lost%% *}
	case $joined in ''|*[!0-9]*) return 1 ;; esac
}

off_since_it_joined() { # the one the lock manager lost is the one that was shot before: DRBD had noticed first
	membership || return
	case $lost in ''|*[!0-9]*) return 1 ;; esac
	# Who is off stays a member for 2.2 tokens at most: a word from long before is not about now
	off_since $(((joined + 1) * 100)) && off_since $(((lost - 150) * 100))
}

known_off() { # what was kept of an earlier time does not count once the node was back
	if membership; then off_since $(((joined + 1) * 100)); else [ -r "$RUN/off.$name" ]; fi
}

devices() { # of $name, in the order of their levels: LEVEL:AGENT:OPTIONS:TIMEOUT, one word for each
	[ -r $HOME_OF/+devices ] || { echo "1:$agent:$name:$limit"; return; }
	while read -r of level program options seconds; do
		[ "$of" != "$name" ] || echo "$level:$program:$options:$seconds"
	done <$HOME_OF/+devices
}

take_device() { # WORD of `devices`, into its variables. $called: how people know it
	level=${1%%:*} seconds=${1##*:} program=${1#*:}
	options=${program#*:} program=${program%%:*}
	options=${options%:*} called=$program
	[ "$options" = "$name" ] || called="$program (${options#*+})"
}

own_limit() { # ACTION: seconds that the agent allows itself, by its metadata and its options, and ten more; 300 at most
	{ echo action=metadata | timeout -k 1 9 "$program" 2>/dev/null; cat "$HOME_OF/$options"; } | {
		key='' before=0 login=5 shell=3 power=20 after=0
		while read -r line; do
			case $line in
			'<parameter name="'*) key=${line#*'"'}; key=${key%%'"'*}; continue ;;
			'<content '*'default="'*) value=${line#*'default="'}; value=${value%%'"'*} ;;
			[a-z]*=*) key=${line%%=*} value=${line#*=} ;;
			*) continue ;;
			esac
			value=${value%%.*}
			case $value in '' | *[!0-9]* | 0?* | ??????*) continue ;; esac
			case $key in
			delay) before=$value ;; login[-_]timeout) login=$value ;; shell[-_]timeout) shell=$value ;;
			power[-_]timeout) power=$value ;; power[-_]wait) after=$value ;;
			esac
		done
		switching=$((power + after))
		[ "$1" != reboot ] || switching=$((switching * 2))
		value=$((before + login + shell + switching + 10))
		if [ $value -gt 300 ]; then echo 300; else echo $value; fi
	}
}

agent_says() { # ACTION, of the device that was taken. $said: its last line, which tells of the switch, not of the agent's source
	[ "$seconds" != 0 ] || seconds=$(own_limit "$1")
	{ cat "$HOME_OF/$options"; printf 'action=%s\n' "$1"; } | PYTHONWARNINGS=ignore sh -c 'echo $$ >"$0"; exec timeout -k 5 "$@"' \
		"$RUN/agent.$name.pid" "$seconds" "$program" >"$RUN/agent.$name.$$" 2>&1
	set -- "$1" $?
	said='' state=''
	while read -r line || [ -n "$line" ]; do
		said=${line:-$said}
		case $1$2$line in "status2Status: OFF"*) state=OFF ;; esac
	done <"$RUN/agent.$name.$$"
	[ "$1$2" != status0 ] || state=ON
	rm -f "$RUN/agent.$name.pid" "$RUN/agent.$name.$$"
	case $2 in 124|137) said="no answer within $seconds s${said:+; $said}" ;; esac
	said="$called $1 failed: ${said:-exit $2}"
	return "$2"
}

by_levels() { # FUNCTION ARGS...: it succeeds for all devices of some level
	last='' good=no
	for device in $(devices); do
		take_device "$device"
		if [ "$level" != "$last" ]; then
			[ $good = no ] || return 0
			last=$level good=yes
		fi
		[ $good = no ] || "$@" || good=no
	done
	[ $good = yes ]
}

says_off() { seconds=$1; agent_says status; [ "$state" = OFF ]; } # SECONDS
says_anything() { agent_says status; case $? in 0|2) ;; *) return 1 ;; esac; } # 2: the node is off (fence agents' status)

pings() { # [ONLY]: the node answers, at $address. ONLY: at DRBD's address, which is its own for certain
	[ -r $HOME_OF/+addresses ] || return 1
	while read -r of addresses; do [ "$of" != "$name" ] || break; done <$HOME_OF/+addresses
	[ "$of" = "$name" ] || return 1
	for address in $addresses; do
		! timeout 3 ping -q -c 1 -W 1 "$address" >/dev/null 2>&1 || return 0
		[ $# = 0 ] || return 1
	done
	return 1
}

falls_silent() { # [ONLY]: within three seconds
	for _ in 1 2 3; do pings "$@" || return 0; sleep 1; done
	! pings "$@"
}

listen() { # beside the agents, so that a dead node costs no time: each address at which it answers leaves a mark
	rm -f "$RUN/answered.$name"
	[ -r $HOME_OF/+addresses ] || return 0
	while read -r of addresses; do
		[ "$of" = "$name" ] || continue
		for address in $addresses; do
			(exec 9>&-; timeout 3 ping -q -c 1 -W 1 "$address" && : >"$RUN/answered.$name") </dev/null >/dev/null 2>&1 &
		done
	done <$HOME_OF/+addresses
}

switch_level() { # LEVEL ACTION STAMP: each of its devices, until one fails or a human says it. $did: who did it
	did=''
	for device in $(devices); do
		take_device "$device"
		[ "$level" = "$1" ] || continue
		! off_since "$3" && [ ! -e "$RUN/woke.$$" ] && agent_says "$2" || return
		did="${did:+$did, }$called $2"
	done
}

switch_on() { # every device that was told to switch off: $tried has their levels. 1 if one of the last level fails
	for device in $(devices); do
		take_device "$device"
		case " $tried " in *" $level "*) agent_says on || [ "$level" != "${tried##* }" ] || return 1 ;; esac
	done
}

call_off() { # a human has said it: an agent that still waits for a dead power switch would switch the node off again when it is back
	[ -r "$RUN/agent.$name.pid" ] && read -r pid <"$RUN/agent.$name.pid" && read -r process <"/proc/$pid/comm" || return 0
	[ "$process" != timeout ] || kill "$pid" 2>/dev/null || : # it has just ended
}

# A node that only stood still may wake while its agent runs. It then confirms writes alone, so the agent is called off.
watch_service() { # ADDRESS: while $RUN/shooting.$$ exists
	exec 8>&- 9>&-
	until ping -q -c 1 -i 0.1 -w 1 "$1"; do [ -e "$RUN/shooting.$$" ] && sleep 0.05 || return; done
	[ -e "$RUN/shooting.$$" ] && echo "$1" >"$RUN/woke.$$" && call_off
}

shoot_unless_it_serves() { # STAMP ADDRESS...: exits with 76 if it does, and it may be off all the same
	began=$1
	shift
	: >"$RUN/shooting.$$"
	for address; do (watch_service "$address") </dev/null >/dev/null 2>&1 & done
	shoot "$began"
	set -- $?
	rm -f "$RUN/shooting.$$"
	[ -e "$RUN/woke.$$" ] || return "$1"
	read -r address <"$RUN/woke.$$"
	rm -f "$RUN/woke.$$"
	nobody_asks
	told "$name has answered clients at $address while it was being switched off"
	echo "$name has answered clients at $address while it was being switched off" >&2
	exit 76
}

stamp() { uptime_now; echo "$uptime" >"$RUN/new.$name.$$" && mv "$RUN/new.$name.$$" "$RUN/off.$name"; }

is_off() { # keep it for those who ask later, and let the lock manager go on
	stamp || return
	nobody_asks
	told "$name is off ($1)"
}

is_lost() { # the cluster has lost the node: token and 1.2 times token after its last word. Whom it still hears is not off, whoever says so
	token=$(sed -n 's/^[[:space:]]*token:[[:space:]]*//p' $COROSYNC 2>/dev/null)
	tries=$((${token:-5000} * 22 / 5000 + 20)) # half seconds
	while :; do
		case $(timeout 5 dlm_tool status 2>/dev/null) in *"node $id M "*) ;; *) return 0 ;; esac
		[ $tries -gt 0 ] || { rm -f "$RUN/off.$name"; echo "the cluster still hears $name: it is not off; was it another one's power?" >&2; return 1; }
		tries=$((tries - 1))
		sleep 0.5
	done
}

release_locks() { # what waits for this node's fencing waits no more; nothing waits: it says so, and that is no matter
	case $(timeout 5 dlm_tool status 2>/dev/null) in *"node $id X "*|*"fence $id "*) timeout 5 dlm_tool fence_ack "$id" ;; esac
}

shoot() { # STAMP: the other path may be at it: who comes second takes over what came out
	exec 9>"$RUN/fence.$name.lock"
	flock 9
	shoot_once "$1"
	set -- $?
	exec 9>&- # a caller that tries again must not keep the other path out
	return "$1"
}

shoot_once() { # STAMP. $why: what each level failed with
	off_since "$1" && return 0
	listen
	tried='' why='' how=$action
	all=$(devices)
	case $all in *"
"*) how=off ;; esac # two power supplies that restart one after the other never leave the node without power
	for next in $all; do
		next=${next%%:*}
		[ "$next" != "${tried##* }" ] || continue
		tried="$tried $next"
		if switch_level "$next" "$how" "$1"; then
			if [ ! -e "$RUN/answered.$name" ] || falls_silent; then
				is_off "$did" || return
				[ "$how" = "$action" ] || [ -n "${cycles:-}" ] || switch_on || told "$name stays off: $said"
				return 0
			fi
			said="$did succeeded, but $name still answers at $address. The agent switches something else, or only one power supply"
		fi
		off_since "$1" && return 0 # a human said so meanwhile
		why="${why:+$why; }$said"
		told "$name: $said"
	done
	echo "$why" >"$RUN/failed.$name"
	return 1
}

lost_for_good() { # DRBD alone lost its peer for a moment, and the cluster never did: then nobody is shot, and DRBD goes on by itself
	case $(timeout 5 drbdadm cstate "$DRBD_RESOURCE" 2>/dev/null) in Connected*) ;; *) return 0 ;; esac
	case $(timeout 2 dlm_tool status 2>/dev/null) in
	*"
fence $id "*) return 0 ;; # the lock manager waits for it: the link may be back, the locks are not
	esac
	return 1
}

outvoted() { # STAMP: a third node votes, and it is not yet known to be with us: no quorum, or the cluster has not lost the peer yet
	grep -q ' votes$' $HOME_OF/nodes || return 1
	view=$(timeout 2 dlm_tool status 2>/dev/null)
	ring=${view#*ring seq } ring=${ring%%"
"*}
	[ "${ring%% *}" = "${ring##* }" ] || return 0 # quorum and members are not of one moment
	case $view in
	*"quorate 1"*"node $id X "* | *"quorate 1"*"fence $id "*) return 1 ;;
	*"quorate 1"*) uptime_now; [ $((uptime - $1)) -lt 6000 ] ;; # DRBD's link alone is dead: after a minute by the old rule
	esac
}

head_start() { # STAMP: $delay seconds for the first node. None if it is off: the other path had it shot, or a human has said so
	[ "$delay" != 0 ] || return 0
	waits=$RUN/waits.$$
	: >"$waits"
	(sleep "$delay"; rm -f "$waits") &
	! by_levels says_off "$delay" || return 0 # after a power cut the switch says that it is off, and then it cannot shoot first
	while [ -e "$waits" ] && ! off_since "$1"; do sleep 0.3; done
}

fence() { # STAMP: by the rule
	[ "$method" = agent ] || { off_since "$1"; return; } # a human says so: orchestrate fence-ack
	if [ "$delay" != 0 ] && [ -r "$RUN/failed.$name" ]; then by_levels says_anything || return 1; fi # the delay begins when the power switch is there again
	head_start "$1"
	shoot "$1"
}

report() { # a line for each device. 1: an agent fails; 3: all devices of a level say that the node is off
	code=0 off='' on=''
	for device in $(devices); do
		take_device "$device"
		agent_says status
		if [ -n "$state" ]; then echo "$called says $state"; else echo "$said" >&2; code=1; fi
		if [ "$state" = OFF ]; then off="$off $level"; else on="$on $level"; fi
	done
	for level in $off; do case "$on " in *" $level "*) ;; *) return 3 ;; esac; done
	return $code
}

said_off() { # STAMP SECONDS: a human's word is heard at once; tools and agents are asked again only then, for the node has better to do
	tries=$(($2 * 2))
	until off_since "$1"; do
		[ $tries -gt 0 ] || return
		tries=$((tries - 1))
		sleep 0.5
	done
}

try() { # STAMP: beside the caller, who need not wait for an agent without an answer when a human has said it
	fence "$1"
	rm -f "$RUN/trying.$$"
}

for_drbd() {
	if [ -n "${DRBD_PEER:-}" ]; then of_node name "$DRBD_PEER"; else other; fi || exit 1
	# promoted alone by orchestrate, which knows that the peer is off and was not seen since
	[ -r "$RUN/promoting.$DRBD_RESOURCE" ] && read -r pid <"$RUN/promoting.$DRBD_RESOURCE" && [ -d "/proc/$pid" ] && known_off && exit 7
	asks "DRBD ${DRBD_RESOURCE:-?}"
	uptime_now
	since=$((uptime - 1000)) # DRBD notices a dead peer only after ping-int and ping-timeout: the lock manager may have had it shot since
	[ "$method" = manual ] || head_start "$since"
	again=$delay delay=0 # waited; a later try waits anew, for then both nodes may have their power switches back at once
	uptime_now
	begun=$uptime
	while lost_for_good; do
		if outvoted "$begun"; then said_off "$since" 1 && { nobody_asks; exit 7; }; continue; fi
		: >"$RUN/trying.$$"
		try "$since" &
		tries=600 # three minutes; a further try waits for the lock of one that takes longer
		while [ -e "$RUN/trying.$$" ] && [ $tries -gt 0 ]; do off_since "$since" && { nobody_asks; exit 7; }; tries=$((tries - 1)); sleep 0.3; done
		said_off "$since" 3 && { nobody_asks; exit 7; }
		delay=$again
	done
	nobody_asks
	told "DRBD ${DRBD_RESOURCE:-?} has $name again: nobody is shot"
	exit 1 # the kernel asks no more: it is connected
}

# -- a service: the Primary is frozen until its peer is Outdated or off -----------------------------------------------------
ON_NODE=/etc/orchestrate/node
# A standby that has lost the Primary on every network shoots at once. The Primary waits, so that they do not both go off.
STANDBY_FIRST_SECONDS=5

is_connected() { case $(timeout 5 drbdadm cstate "$1" 2>/dev/null) in Connected* | *Sync* | WFBit* | Verify*) ;; *) return 1 ;; esac; } # RES

give_way() { # RES: DRBD refuses that on a Primary, and while it has not yet noticed that the link is dead
	for _ in 1 2 3 4 5 6 7 8 9 10 11 12; do is_connected "$1" || break; sleep 0.4; done
	! is_connected "$1" && rm -f "$RUN/ticket.$1" && drbdadm outdate "$1" && echo outdated
}

listen_briefly() { listen; sleep 0.2; } # the answer to a ping may come later than that on a busy node

peer_gives_way() { # after `listen`
	[ -e "$RUN/answered.$name" ] && was_asked=yes && [ "$(ask_peer_to_give_way '')" = outdated ]
}
peer_gave_way() { echo "$name has marked its $DRBD_RESOURCE as Outdated" >"$RUN/gave.$$"; }

ask_peer_to_give_way() { # WORD, or "": prints its answer. Only after a ping, because a login to a dead node takes long to fail
	[ -r $ON_NODE/peers ] && [ -r $ON_NODE/key ] && [ -e "$RUN/answered.$name" ] || return 1
	while read -r of login address port; do [ "$of" != "$name" ] || break; done <$ON_NODE/peers
	[ "$login" = root ] && sudo='' || sudo='sudo -n '
	timeout -k 1 20 ssh -n -F /dev/null -i $ON_NODE/key -o UserKnownHostsFile=$ON_NODE/known_hosts -o BatchMode=yes \
		-p "$port" -l "$login" "$address" "$sudo$0 --give-way $DRBD_RESOURCE${1:+ $1}" | tail -n 1
}

power_is_off() { # by its agents, after `listen`. $switch: "answers" if an agent says that it is on
	switch=''
	by_levels device_is_off && [ ! -e "$RUN/answered.$name" ] && is_off "its power switch says so"
}
device_is_off() { agent_says status; [ -z "$state" ] || switch=answers; [ "$state" = OFF ]; }

deal_with_peer() { # STAMP: one try. If the switch of both networks restarts, no agent answers, and the wait begins when one does
	was_asked=''
	listen_briefly
	if ! peer_gives_way; then
		power_is_off && return
		[ -n "$was_asked" ] || ! peer_gives_way || { peer_gave_way; return; }
		[ -n "$switch" ] || { echo "$said" >"$RUN/failed.$name"; return; }
		# with a service on each node both are Primary, and the first node of cluster.toml survives
		case $(drbdadm role all 2>/dev/null) in Secondary* | *"
Secondary"*) ;; *) delay=0 ;; esac
		listen
		said_off "$1" $((STANDBY_FIRST_SECONDS + ${delay%.*})) || is_connected "$DRBD_RESOURCE" && return
		[ -e "$RUN/answered.$name" ] || listen_briefly
		peer_gives_way || { [ -e $RUN/leaving ] || is_connected "$DRBD_RESOURCE" || shoot "$1"; return; }
	fi
	peer_gave_way
}

may_promote() { :; }
end_freeze() { nobody_asks; uptime_now; echo "$since $uptime" >"$RUN/froze"; } # the times are for the history

for_service() {
	other || exit 1
	[ -r "$RUN/promoting.$DRBD_RESOURCE" ] && read -r pid <"$RUN/promoting.$DRBD_RESOURCE" && [ -d "/proc/$pid" ] && known_off &&
		may_promote && exit 7
	for _ in 1 2 3; do role=$(timeout 10 drbdadm role "$DRBD_RESOURCE" 2>/dev/null) && break; done
	case $role in
	Primary*) ;;
	Secondary*) # DRBD asks four times, so this has to be quick
		told "DRBD $DRBD_RESOURCE is not promoted without $name, which may have newer data. Type: orchestrate status"
		exit 1 ;;
	*) told "DRBD $DRBD_RESOURCE waits for $name, because \`drbdadm role\` fails here. Type: orchestrate status"; exit 1 ;;
	esac
	asks "DRBD $DRBD_RESOURCE"
	uptime_now
	since=$uptime
	rm -f "$RUN/gave.$$" "$RUN/lost.$$" # of an earlier process with this number
	until is_connected "$DRBD_RESOURCE"; do
		: >"$RUN/trying.$$"
		(deal_with_peer "$since"; rm -f "$RUN/trying.$$") & # a human's word is heard while an agent hangs
		while [ -e "$RUN/trying.$$" ] && ! off_since "$since"; do sleep 0.1; done
		[ ! -s "$RUN/gave.$$" ] || { read -r words <"$RUN/gave.$$"; rm "$RUN/gave.$$"; end_freeze; told "$words"; exit 4; }
		said_off "$since" 2 && { end_freeze; exit 7; }
	done
	end_freeze
	told "DRBD $DRBD_RESOURCE has $name again: nobody is shot"
	exit 1
}

uptime_now
case ${1:-} in
--drbd) for_drbd ;;
--service) for_service ;;
--give-way) give_way "$2" ;;
--if-off)
	of_node name "$2" || exit 1
	listen
	power_is_off || { [ -n "$switch" ] && echo "$2 has power" || echo "$said"; exit 1; }
	;;
--silent)
	of_node name "$2" || exit 1
	if [ -r "$RUN/failed.$name" ]; then # the network may have been away, and be back with both nodes alive
		listen
		power_is_off && exit
		[ -n "$switch" ] || { echo "$said" >&2; exit 1; }
		rm -f "$RUN/failed.$name"
		for _ in 1 2; do ! pings || { echo "$2 answers again at $address" >&2; exit 76; }; done
	fi
	shoot "$uptime" || { echo "$why" >&2; exit 1; }
	;;
--node|--cycle)
	of_node name "$2" || exit 1
	[ "$method" = agent ] || { echo "$2 has no fence agent: switch it off by hand, then: orchestrate fence-ack $2" >&2; exit 1; }
	[ "$1" != --cycle ] || cycles=yes
	asked_as=$1
	shift 2
	shoot_unless_it_serves "$uptime" "$@" || { echo "$why" >&2; exit 1; }
	is_lost && stamp && release_locks || exit # what the lock manager is told before it has lost the node it asks again
	nobody_asks # last: the lock manager kills its helper when it is told, and with it whoever would have taken the question away
	[ "$asked_as" = --cycle ] || exit 0
	rm -f "$RUN/off.$name" # from here on it may run again
	[ -n "${tried:-}" ] || tried=1 # another caller has switched it off
	switch_on || { echo "$said" >&2; exit 1; }
	told "$name is on again ($called on)"
	;;
--status)
	of_node name "$2" || exit 1
	[ "$method" = agent ] || exit 0
	report
	;;
--ack)
	of_node name "$2" || exit 1
	falls_silent only || { echo "$2 still answers at $address, so it is not off" >&2; exit 1; }
	is_lost && is_off "a human says so" && call_off && release_locks && nobody_asks
	;;
*)
	wanted=
	while IFS='=' read -r key value; do [ "$key" = node ] && wanted=$value; done
	of_node id "$wanted" || exit 1
	[ -z "$votes" ] || { told "dlm asks to fence $name"; exit 0; } # it has nothing that it could write to
	asks dlm
	off_since_it_joined && { nobody_asks; told "$name has been off since it was a member"; exit 0; }
	[ "$method" = agent ] || { said_off "$uptime" 10 && nobody_asks; exit; } # and asks again; a human's word it hears itself: dlm_tool fence_ack
	fence "$uptime"
	;;
esac
