# Whether this node has lost the network of its clients while its partner still has it. For ctdb's monitor event, after held_addresses.sh.
#
# While the nodes hear each other on that network, neither is better off. If they do not, each one finds out what it still hears, and
# tells its partner through ctdb, which uses the replication network. A node gives up only for a healthy partner that hears more.
# So if the switch fails, or the partner is dead, every address stays where it is.
# Needs: subjects/ctdb/event.sh subjects/ctdb/held_addresses.sh
NO_CARRIER=0 HEARS_NOBODY=1 HEARS_ALL=99 # the partner or the router. Each other machine counts one
HEARING=/run/ctdb/orchestrate.hearing HEARING_DATABASE=orchestrate.tdb
SHORTEST_WAIT_SECONDS=20 LONGEST_WAIT_SECONDS=600 # for which a node has to hear the network again before it takes addresses

monitor_network() {
	local address interface judged=' ' failed=0
	[ -r "$PUBLIC_ADDRESSES" ] || return 0
	while read -r address interface; do
		case $address in '' | '#'*) continue ;; esac
		case $judged in *" $interface "*) continue ;; esac
		judged="$judged$interface "
		monitor_interface "$address" "$interface" </dev/null || failed=1
	done <"$PUBLIC_ADDRESSES"
	return $failed
}

# ADDRESS INTERFACE: the address stands for its network, because the partner's interface may have another name.
# The functions below share these variables. $told: the $hearing that the partner knows. $partner: its own address in this network.
# $away: this node has given up. $cut_at: when it last heard too little. $wait: for how long after that it stays away.
monitor_interface() {
	local network="$1" interface="$2" told="$HEARS_ALL" told_at=-1000 partner=- away=no cut_at=-1000 wait=0
	local now hearing partner_answers='' own_number partner_state partner_hearing partner_stamp
	[ ! -s "$HEARING.$interface" ] || read -r told told_at partner away cut_at wait <"$HEARING.$interface"
	read_clock
	measure_hearing
	if [ -n "$partner_answers" ] && [ "$told $away" = "$HEARS_ALL no" ] && [ ! -e "$CUT_OFF.$interface" ]; then
		[ $((now - told_at)) -ge 600 ] || return 0
	fi
	[ "$hearing" -le "$told" ] || announce_addresses
	if ask_for_nodes && tell_partner && listen_to_partner; then
		if [ "$away" = no ]; then consider_giving_up; else consider_returning; fi
		note_who_is_cut_off
	fi
	printf '%s\n' "$told $told_at $partner $away $cut_at $wait" >"$HEARING.$interface"
	[ "$away" = yes ] || return 0
	if [ "$cut_at" -ge "$now" ]; then printf '%s has lost the network of the clients\n' "$interface"
	else printf '%s has the network of the clients again, and takes addresses in %s s\n' "$interface" $((cut_at + wait - now)); fi
	return 1
}
read_clock() { read -r now _ </proc/uptime; now=${now%.*}; } # into $now

# The partner must have heard more between two moments at which this node has heard less. An older word of it may be from before the
# switch has failed, and a newer one from after its return. The partner's monitor event comes within the time for which this one waits.
consider_giving_up() { # sets $away, $cut_at and $wait
	local old_stamp="$partner_stamp" until
	read_clock
	until=$((now + 18))
	while [ "$partner_stamp" = "$old_stamp" ]; do
		partner_is_better && [ "$now" -lt $until ] && sleep 0.5 && listen_to_partner || return 0
		read_clock
	done
	measure_hearing
	ask_for_nodes && partner_is_better || return 0
	read_clock
	wait=$((now - cut_at > wait + LONGEST_WAIT_SECONDS ? SHORTEST_WAIT_SECONDS : 2 * wait)) # a loose cable must not move clients to and fro
	wait=$((wait > LONGEST_WAIT_SECONDS ? LONGEST_WAIT_SECONDS : wait)) away=yes cut_at=$now
	hand_over_connections
}
partner_is_better() { [ "$partner_state" = OK ] && [ "$partner_hearing" -gt "$hearing" ]; }

consider_returning() { # sets $away and $cut_at
	if [ "$partner_state" != OK ] && [ "$hearing" != $NO_CARRIER ]; then away=no # no other node serves, and a client may be there after all
	elif [ "$hearing" -le $HEARS_NOBODY ] || [ "$hearing" -lt "$partner_hearing" ]; then cut_at=$now
	elif [ $((now - cut_at)) -ge "$wait" ]; then away=no
	fi
}

note_who_is_cut_off() {
	if [ "$away" = yes ] && [ "$cut_at" -ge "$now" ]; then echo here >"$CUT_OFF.$interface"
	elif [ -z "$partner_answers" ] && [ "$partner_state" != DISCONNECTED ] && [ "$partner_hearing" -lt "$hearing" ]; then
		echo there >"$CUT_OFF.$interface"
	else rm -f "$CUT_OFF.$interface"
	fi
}

# A client that only waits has to be told that its connection has ended, and a node that is cut off cannot do that.
hand_over_connections() {
	local address list
	list=$(held_addresses | while read -r address _; do connections_to "${address%/*}"; done)
	timeout -k 1 5 ctdb writekey $HEARING_DATABASE "connections $own_number" "${list:--}" >/dev/null 2>&1
}

connections_of_cut_off_partner() { # lines CLIENT SERVER
	local own_number partner_state record
	case $(cut_off_nodes) in *there*) ;; *) return 0 ;; esac
	ask_for_nodes && read_record connections || return 0
	case $record in *' '*) printf '%s\n' "$record" ;; esac
}

announce_addresses() { # an address that came while nobody listened is still known with the partner's MAC address
	local address device
	held_addresses | while read -r address device; do
		[ "$device" != "$interface" ] || timeout -k 1 5 ctdb gratarp "${address%/*}" "$device"
	done
}

# -- what this node hears --------------------------------------------------------------------------------------------------------------

measure_hearing() { # into $hearing and $partner_answers
	local link_state=''
	partner_answers='' hearing=$NO_CARRIER
	[ ! -r "/sys/class/net/$interface/operstate" ] || read -r link_state <"/sys/class/net/$interface/operstate"
	case $link_state in down | lowerlayerdown | notpresent) return ;; esac
	if [ "$partner" != - ] && ping -n -q -c 1 -W 1 -I "$interface" "$partner" >/dev/null 2>&1; then
		partner_answers=yes hearing=$HEARS_ALL
	else ask_neighbours
	fi
}

# With ARP or neighbour discovery, which the kernel answers also if a firewall drops pings, or if the machine is busy.
# The router counts for more than all others, because some may be cut off together with this node, such as its BMC.
ask_neighbours() { # into $hearing and $partner_answers
	local known resolved fixed router asked='' count=0 other rest pause
	known=$(ip neigh show dev "$interface" 2>/dev/null)
	resolved=$(neighbours_in REACHABLE DELAY PROBE STALE) fixed=$(neighbours_in PERMANENT) # a question would delete the owner's entry
	case $network in *:*) rest=-6 ;; *) rest=-4 ;; esac
	router=$(ip $rest route show default dev "$interface" 2>/dev/null)
	case $router in *" via "*) router=${router#*" via "} router=${router%%" "*} ;; *) router=- ;; esac
	for other in "$router" "$partner" $resolved $(addresses_on_interface) $(neighbours_in INCOMPLETE FAILED); do
		case " - $fixed $asked " in *" $other "*) continue ;; esac
		[ $count -lt 32 ] || break
		asked="$asked $other" count=$((count + 1))
	done
	for other in $asked; do
		case " $resolved " in
		*" $other "*) printf 'neigh change %s dev %s nud probe\n' "$other" "$interface" ;;
		*) printf 'neigh replace %s dev %s use nud none\n' "$other" "$interface" ;;
		esac
	done | ip -force -batch - 2>/dev/null
	for pause in 0.1 1 1; do # the kernel asks three times
		sleep $pause
		known=$(ip neigh show dev "$interface" 2>/dev/null) hearing=$HEARS_NOBODY
		for other in $(neighbours_in REACHABLE); do
			case "$asked " in *" $other "*) hearing=$((hearing + 1)) ;; *) continue ;; esac
			[ "$other" != "$partner" ] || partner_answers=yes
			# without the partner's address, nothing shows that the nodes are apart, and one may just know fewer machines
			[ "$other" != "$router" ] && [ -z "$partner_answers" ] && [ "$partner" != - ] || { hearing=$HEARS_ALL; return; }
		done
	done
}

neighbours_in() { # STATE...: of $known, in this order
	local state other rest
	for state; do
		while read -r other rest; do
			case " $rest " in *" $state "*) printf '%s ' "$other" ;; esac
		done <<-END
		$known
		END
	done
}

addresses_on_interface() {
	local address device
	while read -r address device; do
		[ "$device" != "$interface" ] || printf '%s\n' "${address%/*}"
	done <"$PUBLIC_ADDRESSES"
}

# -- what the partner says -------------------------------------------------------------------------------------------------------------

ask_for_nodes() { # into $own_number and $partner_state
	local nodes number flags
	nodes=$(timeout -k 1 5 ctdb nodestatus all 2>/dev/null)
	own_number='' partner_state=DISCONNECTED
	while read -r number _ flags; do
		case "$number $flags" in
		pnn:*'(THIS NODE)') own_number=${number#pnn:} ;;
		pnn:*DISCONNECTED*) ;;
		pnn:*) partner_state=$flags ;;
		esac
	done <<-END
	$nodes
	END
	[ -n "$own_number" ]
}

tell_partner() { # sets $told and $told_at. The record is "STAMP HEARING OWN-ADDRESS", in a database that ends with the cluster
	local stamp record
	read -r stamp _ </proc/uptime
	record="$stamp $hearing $(own_address)"
	write_record "$record" || { timeout -k 1 5 ctdb attach $HEARING_DATABASE && write_record "$record"; } || return
	told=$hearing told_at=$now
}
write_record() { timeout -k 1 5 ctdb writekey $HEARING_DATABASE "$network $own_number" "$1" >/dev/null 2>&1; }

own_address() { # one that does not move; "-" if the interface has none
	local address
	for address in $(ip -brief addr show dev "$interface" 2>/dev/null); do
		case $address in */*) grep -qsF "$address " "$PUBLIC_ADDRESSES" || { printf '%s' "${address%/*}"; return; } ;; esac
	done
	printf -- -
}

read_record() { # NAME, into $record: the partner's one
	record=$(timeout -k 1 5 ctdb readkey $HEARING_DATABASE "$1 $((1 - own_number))" 2>/dev/null) || return
	record=${record#*'ptr:['} record=${record%']'*}
}

listen_to_partner() { # into $partner_stamp, $partner_hearing and $partner. One that has said nothing is taken to hear as much as this node
	local record
	read_record "$network" || return
	partner_stamp=- partner_hearing=$hearing
	case $record in *' '[0-9]*' '?*) partner_stamp=${record%% *} partner=${record##* } record=${record#* } partner_hearing=${record%% *} ;; esac
}
