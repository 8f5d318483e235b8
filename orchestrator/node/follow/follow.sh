# One long-lived shell on a node that says what happens there, until nobody listens any more. Behind sweep.sh in one script.
# What begins with "==" is ours; DRBD's events begin with a time or with what happened, lines of logs with "[", those of `ip` with a number or "Deleted".
# Arguments: HOLDER OVER SWEEP BEAT SERVICES WHO UNITS PLACES DIGEST [NAME SECONDS SCRIPT]...
# HOLDER "-": somebody who only looks; OVER names one that is dead. The last three are a probe (periodic_probes.py).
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

follow_addresses() { # a restart of the network takes a service's address away, and the next probe may be seconds off
	if [ -n "$places" ] && have ip; then child ip -o monitor address & addresses=$!; fi
}

run_probes() { # [NAME SECONDS SCRIPT]...: starts those that are due. Each runs beside this shell, because it may hang
	now=${uptime%.*} number=0
	[ "$held" = - ] && free=$now
	[ "$held" = - ] || [ $((now - free)) -ge 30 ] || return 0 # a probe in a mount would be in the way of a run that unmounts it
	while [ $# -ge 3 ]; do
		number=$((number + 1)) job='' began=0
		eval "job=\${job_$number:-} began=\${began_$number:--1000}"
		if [ $((now - began)) -lt "$2" ]; then :
		elif ! alive "$job"; then probe "$1" "$3" & eval "job_$number=$! began_$number=$now"
		elif [ $((now - began)) -gt 12 ]; then told probe "$1" hangs # in the kernel, where no signal ends it
		fi
		shift 3
	done
}

probe() { # NAME SCRIPT: its exit code and its output, in one line that is short enough to be written at once
	exec 8>&- 9>&-
	said=$(trap - PIPE; exec timeout -s KILL 10 sh -c "$2" </dev/null 2>&1)
	code=$?
	set -f
	# shellcheck disable=SC2086 # split, so that line ends become blanks
	set -- "$1" $code $said
	printf '==probe %.2000s\n' "$*"
}

have() { command -v "$1" >/dev/null 2>&1; }

if [ -n "${BASH_VERSION:-}" ]; then # a pipe in which nothing ever comes is a clock that needs no process
	eval 'exec 9<> <(:)'
	rest() { read -r -t "$1" _ <&9 || :; }
	case $BASH_VERSION in [123].*) hurry=1 ;; *) hurry=0.2 ;; esac
else
	rest() { sleep "$1" 8>&-; }
	hurry=0.5
fi

bound='' quiet=0 cores=0 busy=''
have setpriv && setpriv --pdeathsig KILL true 2>/dev/null && bound='setpriv --pdeathsig KILL'
holder=$1 over=$2 every=$3 beat=$4 services=$5 us=$6 logged=$7 places=$8 digest=$9
shift 9
watching "$holder" "$over" "$us" "$digest"
read -r boot_id </proc/sys/kernel/random/boot_id
read -r uptime _ </proc/uptime
while read -r word _; do case $word in cpu[0-9]*) cores=$((cores + 1)) ;; esac; done </proc/stat
told following "$uptime" "$boot_id" "$cores"
forget
# shellcheck disable=SC2086 # one word for each unit
follow_logs $logged
follow_addresses
free=${uptime%.*}
while :; do
	busy=''
	sweep
	follow_events
	heartbeat "$beat"
	run_probes "$@"
	if [ -n "$busy" ] && [ $quiet -gt 0 ]; then rest $hurry; else rest "$every"; fi
done
