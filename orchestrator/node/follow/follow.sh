# One long-lived shell on a node that says what happens there, until nobody listens any more. Behind sweep.sh and probe_inputs.sh.
# What begins with "==" is ours; DRBD's events begin with a time or with what happened, lines of logs with "[", those of `ip` with a number or "Deleted".
# Arguments: HOLDER OVER SWEEP BEAT SERVICES WHO UNITS PLACES DIGEST [NAME SECONDS INPUTS SCRIPT]...
# HOLDER "-": somebody who only looks; OVER names one that is dead. The last four are a probe (periodic_probes.py).
# Needs: node/follow/sweep.sh
trap '' PIPE # a write that fails tells us; children get it back
events='' kernel='' journal='' addresses=''
alive() { # PID: it is a child of ours (numbers come again), runs, and is not only waiting to be buried
	[ -n "$1" ] && [ -r "/proc/$1/stat" ] && read -r stat <"/proc/$1/stat" || return 1
	case ${stat##*) } in Z*) return 1 ;; [A-Z]" $$ "*) ;; *) return 1 ;; esac
}

leave() { for pid in $events $kernel $journal $addresses $!; do ! alive "$pid" || kill -9 "$pid" 2>/dev/null; done; } # $!: begun this very moment
trap leave EXIT
trap 'exit 143' TERM HUP INT

watching() { # HOLDER OVER WHO DIGEST: one supervisor at a time; a flock goes with the process, whatever ends it
	[ "$1" != - ] || return 0
	mkdir -p "${WATCHING_FILE%/*}" && exec 8>>"$WATCHING_FILE" || return 0
	tries=0 kills=0
	until flock -n 8; do
		claim "$1" "$2" "$tries"
		case $verdict in
		end) [ "$kills" -lt 20 ] && signal=TERM || signal=KILL
			kill -s "$signal" "$watcher_pid" 2>/dev/null; kills=$((kills + 1)) ;;
		held) told watching-held "${watcher:-?}" "$watcher_who"; exit 75 ;;
		esac
		tries=$((tries + 1))
		sleep 0.1
	done
	read -r uptime _ </proc/uptime
	printf '%s %s %s\n' "$1" "${uptime%.*}" "$4" >"$WATCHING_FILE.alive"
	printf '%s %s %s\n' "$1" $$ "$3" >"$WATCHING_FILE"
}

child() { # COMMAND...: writes straight to our stdout, holds nothing of ours, and dies with us, be it by kill -9
	trap - PIPE
	exec 8>&- 9>&-
	exec $bound "$@" </dev/null 2>/dev/null
}

follow_events() { # drbdsetup would load the module: only where it is there. It ends with the module, and is begun again
	[ "$drbd" != absent ] || return 0
	if alive "$events"; then quiet=0; return 0; fi
	[ -z "$events" ] || { [ $quiet -ge 3 ] || told events-ended; }
	quiet=$((quiet + 1))
	[ $quiet -le 3 ] || [ $((quiet % 30)) = 0 ] || return 0 # an old drbdsetup has no events2: then /proc/drbd is what there is
	child drbdsetup events2 --timestamps --statistics &
	events=$!
}

follow_logs() { # UNIT...: the kernel's errors, and what systemd and the cluster's daemons say
	if have dmesg; then child dmesg -w -l emerg,alert,crit,err & kernel=$!; fi
	if [ $# -gt 0 ] && have journalctl; then
		for unit; do shift; set -- "$@" -u "$unit"; done
		child journalctl -f -q -n 0 -o short-monotonic "$@" & journal=$!
	fi
}

follow_addresses() { # a restart of the network takes a service's address away, and ctdb moves addresses
	if [ -n "$services$places" ] && have ip; then child ip -o monitor address & addresses=$!; fi
}

# Nearly all that a sweep compares is changed by a program, or announced. So while no process starts or ends, most of it is left out.
sweep_if_needed() { # after `count_activity`
	skipped=$((skipped + 1))
	if [ "$others $threads" != "$swept_with" ] || [ -n "$busy" ] || [ $quiet -gt 0 ] || [ $skipped -ge 25 ] || [ $((${uptime%.*} - swept_at)) -ge 25 ]; then
		skipped=0 swept_at=${uptime%.*} swept_with="$others $threads" busy=''
		sweep
		follow_events
		return
	fi
	[ -z "$locks" ] || sweep_locks
	case $held$((skipped % 5)):${watcher_age:--} in -[1-4]:- | -[1-4]:[0-3]) ;; *) sweep_records ;; esac # a lease or a lock may run out
}

# $others grows with the processes that other programs start. $restless grows while smbd is stopped, works, or waits in the kernel.
# $activity is what may keep smbd from answering: the second, and also the first if the node has a firewall that a program can change.
count_activity() { # after `load_now`
	started=$((last_pid - counted_pid)) counted_pid=$last_pid
	[ $started -ge 0 ] || started=100 # the numbers have begun again
	started=$((started > own_processes ? started - own_processes : 0))
	if [ "$threads" -lt "$counted_threads" ] && [ -n "$at_work" ]; then # it may have done its work only now
		started=$((started + 1)) at_work=''
	elif [ "$threads" -gt "$counted_threads" ] && [ $started -gt 0 ]; then
		at_work=yes
	fi
	others=$((others + started)) own_processes=0 counted_threads=$threads
	[ $activity != - ] || return 0
	[ $started = 0 ] || ! may_have_firewall || activity=$((activity + started))
	for unit in $units; do
		case $unit in smbd=[0-9]* | smb=[0-9]*) read -r stat 2>/dev/null <"/proc/${unit#*=}/stat" || continue ;; *) continue ;; esac
		case ${stat##*) } in S*) ;; *) restless=$((restless + 1)) activity=$((activity + 2)) ;; esac
	done
}

may_have_firewall() {
	[ -d /sys/module/nf_tables ] || [ -n "$built_in_firewall" ] || { [ -r /proc/net/ip_tables_names ] && read -r _ </proc/net/ip_tables_names; }
}

run_probes() { # [NAME SECONDS INPUTS SCRIPT]...: starts those that are due. Each runs beside this shell, because it may hang
	now=${uptime%.*} number=0
	[ "$held" = - ] && free=$now
	[ "$held" = - ] || [ $((now - free)) -ge 30 ] || return 0 # a probe in a mount would be in the way of a run that unmounts it
	while [ $# -ge 4 ]; do
		number=$((number + 1)) job='' began=0 due=0 inputs='' inputs_was=''
		eval "due=\${due_$number:-0}"
		if [ "$now" -ge "$due" ]; then
			eval "job=\${job_$number:-} began=\${began_$number:--1000} inputs_was=\${inputs_$number:-}"
			if alive "$job"; then
				[ $((now - began)) -le 12 ] || { told probe "$1" hangs; eval "inputs_$number=hung"; } # in the kernel, where no signal ends it
			else
				$3
				eval "job_$number='' due_$number=$((now + $2)) inputs_$number=\$inputs"
				if [ "$inputs" != "$inputs_was" ] || [ $((now - began)) -ge 300 ]; then
					probe "$1" "$4" &
					eval "job_$number=$! began_$number=$now"
					own_processes=$((own_processes + 2)) # its shell, and the one program that most probes need
				fi
			fi
		fi
		shift 4
	done
}

probe() { # NAME SCRIPT: its sign, in one line that is short enough to be written at once
	exec 8>&- 9>&- </dev/null 2>/dev/null
	trap - PIPE
	name_of_probe=$1 sign=''
	eval "$2"
	set -f
	# shellcheck disable=SC2086 # split, so that line ends become blanks
	set -- "$name_of_probe" $sign
	printf '==probe %.2000s\n' "$*"
}

have() { command -v "$1" >/dev/null 2>&1; }

# A pipe in which nothing ever comes is a clock that needs no process. bash opens it in /dev/fd, which udev or systemd makes.
if [ -n "${BASH_VERSION:-}" ] && [ -d /dev/fd ]; then
	eval 'exec 9<> <(:)'
	rest() { read -r -t "$1" _ <&9 || :; }
	case $BASH_VERSION in [123].*) hurry=1 ;; *) hurry=0.2 ;; esac
else
	rest() { sleep "$1" 8>&-; }
	hurry=0.5
fi

bound='' quiet=0 cores=0 busy='' locks='' units='' held=- skipped=0 swept_at=0 swept_with='' activity=0 others=0 at_work='' restless=0 own_processes=0
have setpriv && setpriv --pdeathsig KILL true 2>/dev/null && bound='setpriv --pdeathsig KILL'
holder=$1 over=$2 every=$3 beat=$4 services=$5 us=$6 logged=$7 places=$8 digest=$9
shift 9
watching "$holder" "$over" "$us" "$digest"
read -r boot_id </proc/sys/kernel/random/boot_id
load_now
counted_pid=$last_pid counted_threads=$threads watcher_age=-
while read -r word _; do case $word in cpu[0-9]*) cores=$((cores + 1)) ;; esac; done </proc/stat
told following "$uptime" "$boot_id" "$cores"
forget
# shellcheck disable=SC2086 # one word for each unit
follow_logs $logged
follow_addresses
[ $# -gt 0 ] || activity=- # only the probes' owner counts it
read -r release </proc/sys/kernel/osrelease
built_in_firewall=''
[ $# = 0 ] || ! grep -qs '/nf_tables[.]ko' "/lib/modules/$release/modules.builtin" || built_in_firewall=yes
free=${uptime%.*}
while :; do
	load_now
	count_activity
	sweep_if_needed
	heartbeat "$beat"
	run_probes "$@"
	if [ -n "$busy" ] && [ $quiet -gt 0 ]; then rest $hurry; else rest "$every"; fi
done
