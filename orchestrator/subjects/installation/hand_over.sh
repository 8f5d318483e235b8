# What a node does before it shuts down. systemd runs it as the ExecStop of orchestrate-hand-over.service.
# Needs: drbd/steps.sh layers/look.sh node/lease.sh node/look_supervisor_lock.sh
OWN=/etc/orchestrate/node

leave() { # NAME MINOR SERVES, for each resource. SERVES yes: the other node is to take a service over
	local move_begins_within moving
	[ -z "${DATA_LEAVES:-}" ] || { stop_without_data "$@"; return; }
	[ "$(systemctl is-system-running)" = stopping ] || return 0 # an upgrade or a person has only stopped this unit
	flush_drbd_mounts # clients are still served, because a supervisor moves nothing before $LEAVING_FILE is there
	move_begins_within=15 # seconds. A UPS may be running out, with both nodes shutting down
	! announce_reboot || move_begins_within=60
	mkdir -p "${LEAVING_FILE%/*}" && : >$LEAVING_FILE
	[ -r /proc/drbd ] || return 0
	which_generation
	moving=''
	for_each_resource note_if_served "$@"
	if [ -z "$moving" ]; then [ ! -e $OWN/cluster.toml ] || service stop orchestrate-node # the other one leads from now on
	elif is_supervised; then # a supervisor's move is quicker for clients. One that has begun may have much to flush
		[ -d "/proc/${watcher_pid:-none}" ] || await 30 is_watched_or_moved "$@" >/dev/null # the own supervisor has to take the lead first
		await "$move_begins_within" is_move_over "$@" >/dev/null || await 240 is_lease_free >/dev/null
	fi
	[ -z "${shares_file_system:-}" ] || for_each_resource is_not_used_by_peer "$@" || on_peers "DATA_LEAVES=yes sh $OWN/hand-over" 600
	stop_and_demote "$@"
	! is_supervised || await 30 for_each_resource is_stuck_or_handed_over "$@"
	[ -z "$moving" ] || await 60 is_lease_free >/dev/null # a late move may be the own supervisor's, which ends with this script
	for_each_resource take_down "$@"
}

stop_and_demote() { # NAME MINOR SERVES, for each resource
	for _ in 1 2 3; do # a repair that was under way may have started a layer again
		for_each_resource is_no_primary "$@" && break
		stop_layers
		for_each_resource demote_if_primary "$@"
	done
}

# The other node has the only good copy and shuts down, which cannot be refused. A GFS2 that loses its device withdraws, and hangs until the next boot.
stop_without_data() { # NAME MINOR SERVES, for each resource
	trap '[ "$(systemctl is-system-running)" = stopping ] || rm -f $LEAVING_FILE' EXIT # a UPS shuts both nodes down
	: >$LEAVING_FILE # so that the supervisor starts nothing again
	which_generation
	stop_and_demote "$@"
}
is_not_used_by_peer() { # NAME MINOR: the other node is no Primary, or has all the data on its own disks
	link_now "$1" "$2"
	case $seen in *ro:*/Primary* | *connection:Connected*role:Primary*) ;; *) return 0 ;; esac
	if [ "$generation" = 9 ]; then ! printf '%s\n' "$seen" | grep ' peer-disk:' | grep -qv ' peer-disk:UpToDate' # `dstate` also names a tie-breaker
	else ! $adm dstate "$1" | grep -qv '/UpToDate$'; fi
}

announce_reboot() { # to the other nodes, so that no alarm is raised. Clients are still served meanwhile. 1: none was told
	local me boot=''
	case $(systemctl list-jobs --no-legend) in *" reboot.target"* | *" kexec.target"*) ;; *) return 1 ;; esac
	read -r me </proc/sys/kernel/hostname
	read -r boot </proc/sys/kernel/random/boot_id
	on_peers "mkdir -p $RUN && read -r uptime _ </proc/uptime &&
		echo $me $boot \$uptime >$PEER_REBOOTS_FILE.new && mv $PEER_REBOOTS_FILE.new $PEER_REBOOTS_FILE" 30
}

on_peers() { # SCRIPT SECONDS: 1 if it has run on none
	local me code=1 name login address port as_root
	[ -r $OWN/peers ] || return
	read -r me </proc/sys/kernel/hostname
	while read -r name login address port; do
		[ "$name" != "$me" ] || continue
		[ "$login" = root ] && as_root='sh' || as_root='sudo -n sh'
		printf '%s\n' "$1" |
			timeout -k 1 "$2" ssh -F /dev/null -i $OWN/key -o UserKnownHostsFile=$OWN/known_hosts -o BatchMode=yes \
				-o ConnectTimeout=10 -p "$port" -l "$login" "$address" "$as_root" && code=0
	done <$OWN/peers
	return $code
}

is_supervised() {
	watcher_now
	[ ! -e $MAINTENANCE_FILE ] && { [ -e $OWN/cluster.toml ] || [ -d "/proc/${watcher_pid:-none}" ]; }
}

for_each_resource() { # FUNCTION, then NAME MINOR SERVES for each resource: 1 if it fails for one
	local each_call="$1" each_code=0
	shift
	while [ $# -ge 3 ]; do
		"$each_call" "$1" "$2" "$3" || each_code=1
		shift 3
	done
	return $each_code
}

is_no_primary() { ! is_primary "$2"; }
note_if_served() { [ "$3" = no ] || ! is_primary "$2" || peer_has_or_cannot_take "$1" "$2" || moving="$moving $1 "; } # adds to $moving
demote_if_primary() { ! is_primary "$2" || demote "$1" "$2"; }

is_watched_or_moved() { watcher_now; [ -d "/proc/${watcher_pid:-none}" ] || is_move_over "$@"; }
is_lease_free() {
	local boot
	now; read -r boot </proc/sys/kernel/random/boot_id
	lease_read
	[ "$left" -le 0 ] || { sleep 0.5; return 1; } # a move is under way, and needs the processor
}
is_move_over() { is_lease_free && for_each_resource is_handed_over "$@"; } # to stop DRBD during the move would keep the other node busy
is_stuck_or_handed_over() { is_primary "$2" || is_handed_over "$@"; }
is_handed_over() { case $moving in *" $1 "*) peer_has_or_cannot_take "$1" "$2" ;; esac; } # NAME MINOR
peer_has_or_cannot_take() { # NAME MINOR: the other node is Primary, or it cannot become that
	link_now "$1" "$2"
	case $seen in
	*ro:*/Primary* | *connection:Connected*role:Primary*) ;;
	*cs:Connected*ds:UpToDate/UpToDate* | *connection:Connected*peer-disk:UpToDate*) return 1 ;;
	esac
}
