# Every event script of ctdb reads this after ctdb's own functions, with its own $0 and arguments.
# Needs: node/lease.sh

# 08.orchestrate judges the carrier. ctdb itself would take the addresses from both nodes when their switch restarts.
interface_monitor() {
	ip link show dev "$1" >/dev/null && return
	rm -f /run/ctdb/orchestrate.ran.connections /run/ctdb/orchestrate.ran.counts
	return 1
}

# Two scripts would start fifty processes at each monitor event. They run if they may find something new, and every ten minutes.
orchestrate_has_changed() { # NAME TEXT
	local uptime before=''
	read -r uptime _ </proc/uptime
	set -- "/run/ctdb/orchestrate.ran.$1" "$((${uptime%.*} / 600)) $2"
	[ ! -r "$1" ] || read -r before <"$1"
	[ "$before" != "$2" ] || return 1
	printf '%s\n' "$2" >"$1"
	return 0 # also if /run is full
}

orchestrate_has_other_connections() { # 10.interface gives their list to the other node, which resets them after a take-over
	local protocol accepted open counts address filter='' server client
	while read -r protocol _ _ _ _ _ accepted _ _ open _; do
		[ "$protocol" != Tcp: ] || counts="$accepted $open"
	done </proc/net/snmp
	orchestrate_has_changed counts "$counts" && [ -r "$CTDB_BASE/public_addresses" ] || return
	while read -r address _; do
		case $address in [!#]*/*) filter="${filter:+$filter or }src [${address%/*}]" ;; esac
	done <"$CTDB_BASE/public_addresses"
	set --
	while read -r _ _ server client; do [ -z "$client" ] || set -- "$@" "$client $server"; done <<-END
	$(exec ss -Htn state established "${filter:+( $filter )}")
	END
	orchestrate_has_changed connections "($*)" || return
	orchestrate_record_connections "$@"
	return 0 # also if the system disk is full
}

orchestrate_record_connections() { # CONNECTION...: ctdb has them only in memory, which both nodes lose in a blackout
	[ $# != 0 ] || { true >$CTDB_CONNECTIONS_FILE; return; }
	printf '%s\n' "$@" >$CTDB_CONNECTIONS_FILE.new && mv $CTDB_CONNECTIONS_FILE.new $CTDB_CONNECTIONS_FILE && sync $CTDB_CONNECTIONS_FILE
}

case ${0##*/}:${1:-} in
05.system.script:monitor) # without limits of the owner, it only logs warnings
	load_script_options
	[ -n "${CTDB_MONITOR_FILESYSTEM_USAGE:-}${CTDB_MONITOR_MEMORY_USAGE:-}" ] || orchestrate_has_changed system - || exit 0 ;;
10.interface.script:monitor) orchestrate_has_other_connections || exit 0 ;;
esac
