# What ctdb says of itself and of its addresses.
# Needs: layers/look.sh node/load.sh node/look.sh subjects/ctdb/held_addresses.sh
EVENT_SCRIPT=/etc/ctdb/events/legacy/08.orchestrate.script CTDB_DATABASES=/var/lib/ctdb/persistent
look_ctdb() { # SMB_CONF
	[ ! -e "$EVENT_SCRIPT" ] || say ctdb-asks-smbd
	if ! running ctdb; then look_plain_users "$1"; return; fi
	[ ! -r $CTDB_NAME_FILE ] || { say ctdb-name; first $CTDB_NAME_FILE; }
	[ ! -e $CTDB_MERGE_FILE ] || say ctdb-merging
	say ctdb
	patiently 5 ctdb nodestatus 2>&1 # `status` was seen to take 9 s
	node_flags=$?
	printf 'code %s\n' $node_flags
	case $node_flags in 124 | 137) ! ctdb_hangs || say ctdb-hangs ;; esac
	[ -e "$EVENT_SCRIPT" ] || return 0
	case $node_flags in 2 | 4 | 6) # UNHEALTHY, DISABLED, or both
		say ctdb-runstate; patiently 5 ctdb runstate 2>&1
		say ctdb-monitor; patiently 5 ctdb event status legacy monitor 2>&1 ;;
	esac
}

# A ctdbd that works wakes up and goes to sleep many times a minute, however busy the node is. One that is stopped, blocked or in a loop does not.
CTDB_HUNG_SECONDS=30
ctdb_hangs() { # the first call only takes a note
	local pid key count sleeps='' uptime since noted
	[ -r /run/ctdb/ctdbd.pid ] && read -r pid </run/ctdb/ctdbd.pid && [ -r "/proc/$pid/status" ] || return
	while read -r key count; do [ "$key" != voluntary_ctxt_switches: ] || sleeps=$count; done <"/proc/$pid/status"
	read -r uptime _ </proc/uptime
	if [ -n "$sleeps" ] && [ -r $CTDB_SILENT_FILE ] && read -r since noted <$CTDB_SILENT_FILE && [ "$noted" = "$pid:$sleeps" ]; then
		[ $((${uptime%.*} - since)) -ge $CTDB_HUNG_SECONDS ]
		return
	fi
	mkdir -p "${CTDB_SILENT_FILE%/*}" && printf '%s %s\n' "${uptime%.*}" "$pid:$sleeps" >$CTDB_SILENT_FILE
	return 1
}

look_addresses() {
	say addresses-held; held_addresses
	! running ctdb || { say addresses-cut-off; cut_off_nodes; }
	[ ! -r $ADDRESSES_MOVED_FILE ] || { say addresses-moved; first $ADDRESSES_MOVED_FILE; }
	[ ! -e $FAILBACK_WAITS_FILE ] || say addresses-wait
	say addresses-listed; [ ! -r "$PUBLIC_ADDRESSES" ] || [ -e $CTDB_RELOAD_FILE ] || copy "$PUBLIC_ADDRESSES"
	[ ! -r "$PUBLIC_ADDRESSES" ] || { say addresses-lost-interfaces; lost_interfaces <"$PUBLIC_ADDRESSES"; }
}

lost_interfaces() { # a card that was renamed
	local address interface
	while read -r address interface; do
		case $address in [0-9a-f]*/*) [ -z "$interface" ] || [ -e "/proc/sys/net/ipv4/conf/${interface%%,*}" ] || printf '%s\n' "$interface" ;; esac
	done
}

look_plain_users() { # SMB_CONF
	has_only_plain_state "$1" || return 0
	say plain-users
	timeout -k 1 10 tdbdump "$(plain_setting "$1" 'private dir')/passdb.tdb" 2>/dev/null | grep -c '^key([0-9]*) = "USER_'
}

has_only_plain_state() { # SMB_CONF: this node has served our shares, and never with ctdb
	for database in "$CTDB_DATABASES"/passdb.tdb.*; do [ ! -e "$database" ] || return 1; done
	have ltdbtool && grep -qs '^[[:space:]]*include = /etc/samba/orchestrate.conf' "$1"
}
plain_setting() { timeout -k 1 10 testparm -s --option=clustering=no --parameter-name="$2" "$1" 2>/dev/null; } # SMB_CONF NAME
