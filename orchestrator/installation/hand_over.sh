# What a node does before it shuts down. systemd runs it as the ExecStop of orchestrate-hand-over.service.
LEAVING=/run/orchestrate/leaving

leave() { # NAME MINOR SERVES, for each resource. SERVES yes: the other node is to take a service over
	[ "$(systemctl is-system-running)" = stopping ] || return 0 # an upgrade or a person has only stopped this unit
	mkdir -p "${LEAVING%/*}" && : >$LEAVING
	[ -r /proc/drbd ] || return 0
	which_generation
	moving=''
	for_each_resource note_if_served "$@"
	[ -z "$moving" ] || ! is_supervised || await 10 is_move_over "$@" >/dev/null # a supervisor's move is quicker for clients
	for _ in 1 2 3; do # a repair that was under way may have started a layer again
		for_each_resource is_no_primary "$@" && break
		stop_layers
		for_each_resource demote_if_primary "$@"
	done
	! is_supervised || await 30 for_each_resource is_stuck_or_handed_over "$@"
	for_each_resource take_down "$@"
}

is_supervised() {
	watcher_now
	[ ! -e /var/lib/orchestrate/maintenance ] && { [ -e /etc/orchestrate/node/cluster.toml ] || [ -d "/proc/${watcher_pid:-none}" ]; }
}

for_each_resource() { # FUNCTION, then NAME MINOR SERVES for each resource: 1 if it fails for one
	each_call=$1 each_code=0
	shift
	while [ $# -ge 3 ]; do
		"$each_call" "$1" "$2" "$3" || each_code=1
		shift 3
	done
	return $each_code
}

is_no_primary() { ! is_primary "$2"; }
note_if_served() { [ "$3" = no ] || ! is_primary "$2" || moving="$moving $1 "; }
demote_if_primary() { ! is_primary "$2" || demote "$1" "$2"; }

is_move_over() { # NAME MINOR SERVES...: to stop DRBD during the move would keep the other node busy
	now; read -r boot </proc/sys/kernel/random/boot_id
	lease_read
	[ "$left" -le 0 ] && for_each_resource is_handed_over "$@"
}
is_stuck_or_handed_over() { is_primary "$2" || is_handed_over "$@"; }
is_handed_over() { # NAME MINOR: the other node is Primary, or it cannot become that
	case $moving in *" $1 "*) ;; *) return 0 ;; esac
	link_now "$1" "$2"
	case $seen in
	*ro:*/Primary* | *connection:Connected*role:Primary*) ;;
	*cs:Connected*ds:UpToDate/UpToDate* | *connection:Connected*peer-disk:UpToDate*) return 1 ;;
	esac
}
