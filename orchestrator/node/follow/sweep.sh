# What announces nothing, compared again and again with builtins alone: only a count of many sessions forks. Each line that is said begins
# with "==", and is said when it is not what was said last. Arguments of `sweep`: none; $services are systemd's units, or where
# there is no systemd the names of processes; $places are where services are mounted.
# Needs: node/look_supervisor_lock.sh node/smb_sessions.sh
told() { printf '==%s\n' "$*" || exit 0; } # whoever listened has gone

sweep() { sweep_records; sweep_kernel; } # after `load_now`

sweep_records() { # our own files
	lease_now; [ "$lease" = "$lease_was" ] || { lease_was=$lease; told lease "$lease"; }
	mark_now; [ "$mark" = "$mark_was" ] || { mark_was=$mark; told maintenance "$mark"; }
	[ ! -d $JOB_MARKS_DIR ] || { job_now; [ "$job" = "$job_was" ] || { job_was=$job; told job "$job"; }; }
	[ ! -d /etc/orchestrate/node ] || { own_now; [ "$own" = "$own_was" ] || { own_was=$own; told on-node "$own"; }; }
	[ -n "$services$places" ] || return 0
	fence_now; [ "$fence" = "$fence_was" ] || { fence_was=$fence; told fence "$fence"; }
}

sweep_kernel() {
	drbd_now; [ "$drbd" = "$drbd_was" ] || { drbd_was=$drbd; busy=yes; say_drbd; }
	[ -n "$services$places" ] || return 0
	units_now; [ "$units" = "$units_was" ] || { units_was=$units; told units "$units"; }
	mounts_now; [ "$mounts" = "$mounts_was" ] || { mounts_was=$mounts; told mounts "$mounts"; }
	sweep_locks
}
sweep_locks() { locks_now; [ "$locks" = "$locks_was" ] || { locks_was=$locks; told locks "$locks"; }; }

claim() { # HOLDER OVER TRIES: into $verdict what to do about the follower that has the lock: "end" it, "wait", or give up ("held")
	watcher_now
	verdict="wait"
	case $watcher in "$1" | "$2") verdict=end; return 0 ;; esac # its connection broke, or its supervisor is dead
	[ "$3" -ge 2 ] || return 0 # it may have taken the lock just now, and not have written yet
	if [ "$watcher_age" = - ] || [ "$watcher_age" -le 3 ]; then verdict=held
	elif [ "$watcher_age" -gt 8 ]; then verdict=end
	fi # between the two a sign of life is overdue: it comes, or the lock runs out
}

forget() { job_was=. own_was=. lease_was=. mark_was=. drbd_was=. units_was=. mounts_was=. locks_was=. fence_was=. told_beat=-1000 counted=-1000 open=-; }

own_now() { # into $own: the supervisor that leads, whether this node runs one, its rehearsal, and which node is shutting down
	watcher_now
	own=$watcher
	[ -d "/proc/${watcher_pid:-none}" ] && { [ "$watcher_age" = - ] || [ "$watcher_age" -le 8 ]; } || own=-
	[ "$own" = - ] || [ "$own" = "${holder:-}" ] || own="$own $watcher_alarms" # what the leader's probes and looks have found
	[ ! -d /sys/fs/cgroup/system.slice/orchestrate-node.service ] || own="$own runs"
	[ ! -e $LEAVING_FILE ] || own="$own leaving"
	if [ -r $REHEARSAL_FILE ] && read -r since word _ <$REHEARSAL_FILE; then
		case $since in '' | *[!0-9]*) since=0 ;; esac
		[ $((${uptime%.*} - since)) -le 100 ] || word=stale
		own="$own $word"
	fi
	[ -r $PEER_REBOOTS_FILE ] && read -r _ word since <$PEER_REBOOTS_FILE || return 0
	case ${since%.*} in '' | *[!0-9]*) return 0 ;; esac
	own="$own $word $(((${uptime%.*} - ${since%.*} - 1) / 60))" # the minutes cause the look that finds the peer overdue
}

lease_now() { # into $lease: HOLDER EPOCH of the acting lease (lease.sh writes it); "-" holds what has run out
	epoch=0 held=- leased='' until=0
	[ -r $LEASE_FILE ] && read -r epoch held leased until <$LEASE_FILE
	case $epoch$until in *[!0-9]*) epoch=0 held=- until=0 ;; esac
	[ "$leased" = "$boot_id" ] || until=20 # a reboot of the node does not end a lease at once
	[ "${until:-0}" -gt "${uptime%.*}" ] || held=-
	lease="${held:--} ${epoch:-0}"
}

# A look would make the clients wait longer during the freeze of a version, and that job ends within seconds.
job_now() { # into $job: the progress and the number of each job whose command gives signs of life
	local file until progress
	job=-
	for file in "$JOB_MARKS_DIR"/*.job; do
		[ "${file##*/}" != version.job ] && [ -r "$file" ] && read -r _ _ until progress <"$file" || continue
		case $until in '' | *[!0-9]*) continue ;; esac
		[ "$until" -le "${uptime%.*}" ] || job="$job $progress"
	done
}

mark_now() { # into $mark: the first line of the maintenance mark; "down" if only an `orchestrate down` stands; "" without
	mark=''
	[ -e $TAKEN_DOWN_FILE ] && mark=down
	[ -r $MAINTENANCE_FILE ] && { read -r mark <$MAINTENANCE_FILE; mark=${mark:-yes}; }
	return 0
}

drbd_now() { # into $drbd: the version and which minors there are, then of each on an 8.x kernel its state and what is out of sync
	drbd=absent minors='' states=''
	[ -r /proc/drbd ] || return 0
	while read -r first second rest; do
		case $first in
		version:) drbd="version $second" ;;
		[0-9]*:) minors="$minors ${first%:}"; states="$states|$first $second $rest" ;;
		ns:*) for word in $rest; do case $word in oos:*) states="$states $word" ;; esac; done ;;
		esac
	done </proc/drbd
	drbd=$drbd$minors$states
}

say_drbd() {
	left=$drbd
	while [ -n "$left" ]; do
		one=${left%%"|"*}
		told drbd "$one"
		case $left in *"|"*) left=${left#*"|"} ;; *) left='' ;; esac
	done
}

units_now() { # into $units: UNIT=PID of each, the first process systemd knows of, "-" where there is none
	units=''
	for unit in $services; do
		if [ ! -d /run/systemd/system ]; then process_of "$unit"; units="$units $unit=$pid"; continue; fi
		pid=''
		names_of "$unit"
		for place in /sys/fs/cgroup/system.slice /sys/fs/cgroup/systemd/system.slice; do
			for name in $names; do
				[ -z "$pid" ] && [ -r "$place/$name.service/cgroup.procs" ] && read -r pid <"$place/$name.service/cgroup.procs"
			done
		done
		if [ -z "$pid" ] && [ "$unit" = corosync ] && [ -r /run/corosync.pid ]; then # it may have left its unit
			read -r pid </run/corosync.pid && is_named "$pid" corosync || pid=''
		fi
		units="$units $unit=${pid:--}"
	done
}

process_of() { # NAME, into $pid: the process found before, if it still has that name; else the first that has; "-" without one
	pid=-
	case $units_was in *" $1="*) pid=${units_was#*" $1="}; pid=${pid%% *} ;; esac
	is_named "$pid" "$1" && return
	for each in /proc/[0-9]*; do
		pid=${each#/proc/}
		is_named "$pid" "$1" && return
	done
	pid=-
}

is_named() { # PID NAME: it has that name and is not only waiting to be buried
	[ -r "/proc/$1/stat" ] && read -r line 2>/dev/null <"/proc/$1/stat" || return 1
	case $line in *"($2) Z "*) return 1 ;; *"($2) "*) ;; *) return 1 ;; esac
}

mounts_now() { # into $mounts: where GFS2 is mounted, and what is mounted at a service's place, with its options
	mounts=''
	while read -r what where type how _; do
		[ "$type" = gfs2 ] && mounts="$mounts $where"
		case " $places " in *" $where "*) mounts="$mounts $where=$what,$how" ;; esac
	done </proc/mounts
	return 0
}

locks_now() { # into $locks: each lockspace of the kernel, stopped or not, and file systems that withdrew or are blocked
	locks=''
	for space in /sys/kernel/dlm/*; do
		[ -r "$space/recover_status" ] && read -r line <"$space/recover_status" || continue
		case $line in [4-7c-f]?) locks="$locks ${space##*/}=runs" ;; *) locks="$locks ${space##*/}=stopped" ;; esac
	done
	for table in /sys/fs/gfs2/*; do
		[ -r "$table/withdraw" ] || continue
		read -r line <"$table/withdraw" && [ "$line" != 0 ] && locks="$locks ${table##*/}=withdrawn"
		read -r line <"$table/lock_module/block" && [ "$line" != 0 ] && locks="$locks ${table##*/}=blocked"
	done
	return 0
}

fence_now() { # into $fence: nodes that are known to be off, that have to be, and that an agent failed on; the arbiter's records
	fence=''
	for file in "$OFF_FILE".* "$ASKED_FILE".* "$FAILED_FILE".*; do
		[ -e "$file" ] && fence="$fence ${file##*/}"
	done
	for file in "$LAST_TRY_FILE" "$ROUND_FILE" "$GUARD_FILE"; do
		[ -r "$file" ] && read -r word line _ <"$file" && fence="$fence ${file##*/}=$word:$line"
	done
	return 0
}

load_now() { # into $uptime, $averages, $threads and $last_pid (proc_loadavg(5))
	read -r uptime _ </proc/uptime
	read -r one five fifteen threads last_pid </proc/loadavg
	averages="$one $five $fifteen" threads=${threads#*/}
}

heartbeat() { # SECONDS: how busy the node is, and that it lives. Sessions are counted five times less often: there may be many
	[ $((${uptime%.*} - told_beat)) -ge "$1" ] || return 0
	told_beat=${uptime%.*}
	case " $services " in *" smbd "*) [ $((told_beat - counted)) -lt $(($1 * 5)) ] || sessions_now ;; esac
	told beat "$uptime" "$averages" "$open" "${activity:--}"
}

sessions_now() { # into $open: as `sessions`. A shell makes the kernel search its whole table again for each line, so it reads only a few
	open=0 counted=$told_beat lines=0
	for table in /proc/net/tcp /proc/net/tcp6; do
		[ -r $table ] || continue
		while read -r _ here _ state _; do
			case $here/$state in *:01BD/01) open=$((open + 1)) ;; esac
			lines=$((lines + 1))
			[ $lines -lt 60 ] || { many_sessions_now; return; }
		done <$table
	done
}
many_sessions_now() {
	open=0 own_processes=$((own_processes + 2))
	for lines in $(sessions); do open=$((open + lines)); done
}
