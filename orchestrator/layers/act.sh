# What the steps of the layers share. A function that starts a layer ends when it is up, or says why it is not; what it says is
# never believed, a look follows. Commands that may touch a GFS2 whose locks are stopped do so in a child whose output is a file:
# a process in D state that holds our stdout would keep the session for ever.
export LVM_SUPPRESS_FD_WARNINGS=1 # a claimed step has its lock file open

# Between two tries goes twice the time that one takes, a second at most: on a small node whoever asks all the time keeps it from what
# is waited for.
await() { # SECONDS COMMAND...: until it succeeds
	ticks; wait_until=$((tick + $1 * 100)) slept=0; shift
	until "$@" >/dev/null 2>&1; do
		asked=$tick
		ticks
		[ $tick -lt $wait_until ] || { printf 'waited in vain for: %s\n' "$*"; "$@"; return 1; }
		slept=$(((tick - asked - slept) * 2))
		[ $slept -ge 10 ] || slept=10
		[ $slept -le 90 ] || slept=90
		sleep 0.$slept
	done
}
ticks() { now; tick=$((${uptime%.*} * 100 + 1${uptime#*.} - 100)); } # hundredths of a second since boot; 08 would be no number

service() { # start|stop UNIT
	# During a hand-over systemd has a stop job for the unit already, and that job waits for the hand-over.
	if [ "$1" = stop ] && [ -e /run/orchestrate/leaving ]; then systemctl --job-mode=ignore-dependencies stop "$2"
	else systemctl "$1" "$2"; fi && return
	code=$?
	systemctl status --no-pager -n 15 "$2" 2>&1
	return $code
}

at_primary() { is_primary "$1" || { printf 'drbd%s is not Primary here any more\n' "$1"; return 76; }; }

detached() { # SECONDS COMMAND...: what may hang in the kernel gets no file of ours but its own
	limit=$1; shift
	words=/run/orchestrate.$$.words code=/run/orchestrate.$$.code
	[ ! -e $code ] || rm -f $code
	("$@" >$words 2>&1 </dev/null; echo $? >$code) >/dev/null 2>&1 </dev/null &
	for nap in ${first_naps:-}; do [ -s $code ] || sleep "$nap"; done
	await "$limit" test -s $code || { printf '%s has not ended after %s s: something below it hangs\n' "$*" "$limit"; return 1; }
	copy $words
	read -r done_code <$code
	rm -f $words $code
	return "$done_code"
}

called_here() { # UNIT: its name on this node
	names_of "$1"
	for each in $names; do ! is_unit "$each" || { printf '%s' "$each"; return; }; done
	printf '%s' "$1"
}
