# orchestrate-fence keeps a lost node from writing. subjects/fencing/arbiter_driver.py joins it from this folder and the handler.sh of the
# cluster's arbiter. Begin to read at `main` in modes.sh.
#
# This file has what every mode needs: the victim, the records about it, and whether it answers.
# A variable is local, unless it is set at the top of a file. A TIME is in hundredths of a second since boot.
#
# The lists in $LISTS:
#   nodes        ID NAME METHOD AGENT ACTION TIMEOUT DELAY [votes]
#   +devices     NAME LEVEL AGENT OPTIONS TIMEOUT. OPTIONS is a file beside it. TIMEOUT 0 means the agent's own
#   +addresses   NAME ADDRESS... A node that answers at one of them is not off, whatever an agent or a person says
LISTS=/etc/orchestrate/fence
NEWLINE='
'
# The same for each caller, so that a test finds the agents that DRBD's handler finds. The kernel's PATH lacks /usr/local.
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
[ -z "${ORCHESTRATE_IPMITOOL:-}" ] || exec ipmitool "$@" -E # see `run_agent`
# This program and drbdadm know a node by its host name, which may have changed
[ -n "${ORCHESTRATE_AS_NODE:-}" ] || [ ! -x "$DRBD_HELPER" ] || exec env ORCHESTRATE_AS_NODE=yes "$DRBD_HELPER" "$FENCE_PROGRAM" "$@"

# Set by `read_clock`.
now=0
# The node to be fenced, with its line of `nodes`. Set by `find_victim` and `find_peer`.
victim='' victim_id='' victim_method='' victim_agent='' victim_action='' victim_timeout='' victim_delay='' victim_votes=''
# Set by `answers_ping`.
pinged_address=''
# The first argument, such as --drbd. Set by `main`.
called_as=''

read_clock() {
	read -r now _ </proc/uptime
	now=$((${now%.*} * 100 + 1${now#*.} - 100)) # the 1 keeps 08 from being read as octal
}

log() { echo "orchestrate-fence: $*" >/dev/kmsg; }
fail() { echo "$1" >&2; exit "${2:-1}"; } # WHY [EXIT_CODE]

# -- the victim --------------------------------------------------------------------------------------------------------

read_node() { read -r victim_id victim victim_method victim_agent victim_action victim_timeout victim_delay victim_votes; }

find_victim() { # id|name VALUE
	local key
	while read_node; do
		case $1 in id) key=$victim_id ;; *) key=$victim ;; esac
		[ "$key" != "$2" ] || return 0
	done <"$LISTS/nodes"
	fail "orchestrate-fence: no node $2 in "$LISTS/nodes""
}

find_peer() { # the other node with a disk. DRBD 9 gives its handler no name
	local own_name
	read -r own_name </proc/sys/kernel/hostname
	while read_node; do
		[ "$victim" = "$own_name" ] || [ -n "$victim_votes" ] || return 0
	done <"$LISTS/nodes"
	return 1
}

has_agent() { [ "$victim_method" = agent ]; }

# -- the records about the victim --------------------------------------------------------------------------------------

write_record() { echo "$2" >"$RUN/new.$victim.$$" && mv "$RUN/new.$victim.$$" "$1.$victim"; } # RECORD TEXT

record_request() { # CALLER: it waits until the victim is off. `orchestrate status` shows that, and since when
	read_clock
	local first_asked="$now" callers=''
	if [ -r "$ASKED_FILE.$victim" ]; then
		read -r first_asked callers <"$ASKED_FILE.$victim"
	else
		rm -f "$FAILED_FILE.$victim"
	fi
	case " $callers " in *" $1 "*) return ;; esac # dlm asks every second
	write_record "$ASKED_FILE" "$first_asked $callers $1"
	log "$1 asks to fence $victim"
}

clear_request() { rm -f "$ASKED_FILE.$victim" "$FAILED_FILE.$victim"; }
record_failure() { echo "$1" >"$FAILED_FILE.$victim"; } # WHY
last_try_failed() { [ -r "$FAILED_FILE.$victim" ]; }
record_off() { read_clock; write_record "$OFF_FILE" "$now"; }

declare_off() { # EVIDENCE HOW: see `record_cause`
	record_cause "$2" 2>/dev/null
	record_off || return
	clear_request
	log "$victim is off ($1)"
}

off_since() { # TIME: the victim was recorded as off then or later
	local recorded
	arbiter_accepts_off && [ -r "$OFF_FILE.$victim" ] && read -r recorded <"$OFF_FILE.$victim" && [ "$recorded" -ge "$1" ]
}

await_off() { # TIME SECONDS: a pause between two tries, which a person's `fence-ack` ends at once
	local polls="$(($2 * 2))"
	until off_since "$1"; do
		[ "$polls" -gt 0 ] || return
		polls=$((polls - 1))
		sleep 0.5
	done
}

orchestrate_promotes() { # a step of orchestrate is promoting this resource without its peer
	local pid
	[ -r "$PROMOTING_FILE.$DRBD_RESOURCE" ] && read -r pid <"$PROMOTING_FILE.$DRBD_RESOURCE" && [ -d "/proc/$pid" ]
}

# A node without a disk cannot mark itself as Outdated, so DRBD 8.4 takes its orderly stop for a lost link. A Secondary without a
# disk is as it would be after a fence and a boot. It becomes Primary on a connection only with this node's consent.
# The evidence is the kernel's own record of how the connection ended. Each later change of the peer would stand after it.
peer_left_without_disk() {
	local last_change
	last_change=$(timeout 5 dmesg 2>/dev/null | grep -E "drbd ${DRBD_RESOURCE}[ /:].*(peer|pdsk)\( " | tail -n 1)
	# The resource's line names only what is the same for all of its volumes
	case $last_change in *"drbd $DRBD_RESOURCE: peer( Secondary -> Unknown ) "*"pdsk( Diskless -> DUnknown )"*) ;; *) return 1 ;; esac
	# Before a promotion DRBD asks, too. The connection may then have ended long ago
	case $(timeout 5 drbdadm role "$DRBD_RESOURCE" 2>/dev/null) in Primary*) ;; *) return 1 ;; esac
}
say_peer_is_spared() { echo "$victim was Secondary and had no disk, so $DRBD_RESOURCE goes on without a fence"; }

# -- whether the victim answers ----------------------------------------------------------------------------------------

is_connected() { # RESOURCE
	case $(timeout 5 drbdadm cstate "$1" 2>/dev/null) in Connected* | *Sync* | WFBit* | Verify*) ;; *) return 1 ;; esac
}

answers_ping() { # [drbd]: with that word only at DRBD's address, which is certain to be the victim's own
	local node addresses
	[ -r "$LISTS/+addresses" ] || return 1
	while read -r node addresses; do [ "$node" != "$victim" ] || break; done <"$LISTS/+addresses"
	[ "$node" = "$victim" ] || return 1
	for pinged_address in $addresses; do
		! timeout 3 ping -q -c 1 -W 1 "$pinged_address" >/dev/null 2>&1 || return 0
		[ $# = 0 ] || return 1
	done
	return 1
}

falls_silent() { # [drbd]: within three seconds
	for _ in 1 2 3; do
		answers_ping "$@" || return 0
		sleep 1
	done
	! answers_ping "$@"
}

start_pings() { # in the background, so that a dead node costs no time. `has_answered` tells the result so far
	local node addresses address
	rm -f "$RUN/answered.$victim"
	[ -r "$LISTS/+addresses" ] || return 0
	while read -r node addresses; do
		[ "$node" = "$victim" ] || continue
		for address in $addresses; do
			(exec 9>&-; timeout 3 ping -q -c 1 -W 1 "$address" && echo "answered $address" >>"$RUN/answered.$victim") </dev/null >/dev/null 2>&1 &
		done
	done <"$LISTS/+addresses"
}

has_answered() { [ -e "$RUN/answered.$victim" ]; }

# -- the cause, for people ---------------------------------------------------------------------------------------------
# Nothing is decided by these records, and no fence waits for a program that is started for them.

say_callers() { local line; [ ! -r "$ASKED_FILE.$victim" ] || { read -r line <"$ASKED_FILE.$victim" && echo "asked $line"; }; }

note_what_is_seen() { # in the background, and before the victim is off, which takes a direct cable's link down
	local own_name node addresses address held interface state
	say_callers # DRBD also loses a node that is being switched off, and that is no cause
	date '+clock %Y-%m-%d %H:%M %Z'
	read -r own_name </proc/sys/kernel/hostname
	while read -r node addresses; do
		[ "$node" = "$own_name" ] || continue
		for address in $addresses; do
			held=$(ip -o addr show to "$address") || continue
			[ -n "$held" ] || { echo "link $address"; continue; }
			interface=${held#*: } interface=${interface%% *}
			read -r state <"/sys/class/net/$interface/operstate" || continue
			case $state in *down) echo "link $address $interface" ;; esac
		done
	done <"$LISTS/+addresses"
}

record_cause() { # HOW: "switched", "found" if it was off already, or "confirmed" by a person, which the history has
	local file line
	[ "$1" != confirmed ] || { true >$LAST_FENCE_FILE; return; }
	[ "$1" != found ] || [ ! -e "$OFF_FILE.$victim" ] || return 0 # the fence before this one has the cause
	read_clock
	{
		echo "mode $called_as"
		! last_try_failed || echo retried
		[ -n "$tried_levels" ] || say_callers
		for file in "$RUN/seen.$victim" "$RUN/answered.$victim"; do
			[ -z "$tried_levels" ] || [ ! -r "$file" ] || while read -r line; do echo "$line"; done <"$file"
		done
		echo "$1 $victim $now" # the last line, so that a look knows a record that is whole
	} >$LAST_FENCE_FILE
}
