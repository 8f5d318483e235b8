# What the steps of the layers share. A function that starts a layer ends when it is up, or says why it is not; what it says is
# never believed, a look follows. Commands that may touch a GFS2 whose locks are stopped do so in a child whose output is a file:
# a process in D state that holds our stdout would keep the session for ever.
# Needs: drbd/look_disk.sh layers/look.sh node/lease.sh node/look.sh
export LVM_SUPPRESS_FD_WARNINGS=1 # a claimed step has its lock file open

# Between two tries goes twice the time that one takes, a second at most: on a small node whoever asks all the time keeps it from what
# is waited for.
await() { # SECONDS COMMAND...: until it succeeds
	local wait_until slept asked tick=''
	ticks; wait_until=$((tick + $1 * 100)) slept=0; shift
	until "$@" >/dev/null 2>&1; do
		asked=$tick
		ticks
		[ "$tick" -lt $wait_until ] || { printf 'waited in vain for: %s\n' "$*"; "$@"; return 1; }
		slept=$(((tick - asked - slept) * 2))
		[ $slept -ge 10 ] || slept=10
		[ $slept -le 90 ] || slept=90
		sleep 0.$slept
	done
}
ticks() { now; tick=$((${uptime%.*} * 100 + 1${uptime#*.} - 100)); } # into $tick: hundredths of a second since boot; 08 would be no number

service() { # start|stop UNIT
	local code uptime tick
	ticks
	# During a hand-over systemd has a stop job for the unit already, and that job waits for the hand-over.
	if [ "$1" = stop ] && [ -e $LEAVING_FILE ]; then systemctl --job-mode=ignore-dependencies stop "$2"
	else systemctl "$1" "$2"; fi && return
	code=$?
	show_unit "$2" "$tick"
	return $code
}

# The log of an earlier run would suggest a wrong cause. It has the right one only if systemd refuses another try.
show_unit() { # UNIT TICK: its state, and its log since then
	local shown recent
	shown=$(systemctl status --no-pager -n 15 --output=short-monotonic "$1" 2>&1)
	recent=$(printf '%s\n' "$shown" | drop_entries_before "$2")
	case $recent in *'Start request repeated too quickly'*) recent=$shown ;; esac
	printf '%s\n' "$recent"
}

drop_entries_before() { # TICK: filters a log in the format short-monotonic
	local line logged old=''
	while IFS= read -r line; do
		case $line in '['*[0-9].[0-9][0-9][0-9][0-9][0-9][0-9]'] '*) # further lines of an entry have no time
			logged=${line%%]*} && logged=${logged%????} && logged=${logged#?} && logged=${logged##* }
			if [ $((${logged%.*} * 100 + 1${logged#*.} - 100)) -lt "$1" ]; then old=yes; else old=''; fi ;;
		esac
		[ -n "$old" ] || printf '%s\n' "$line"
	done
}

at_primary() { is_primary "$1" || { printf 'drbd%s is not Primary here any more\n' "$1"; return 76; }; }

# DEVICE SECONDS COMMAND...: waits for the command, until nothing has been written to the device for so long. The command may hang in the
# kernel, so it gets no file of ours but its own. Reads do not count, because each look reads. Into $hung_for: SECONDS if it hangs, else nothing.
while_writing() {
	local written_to="$1" limit="$2" words code nap written_before written_now done_code; shift 2
	words=/run/orchestrate.$$.$1.words code=/run/orchestrate.$$.$1.code
	[ ! -e "$code" ] || rm -f "$code"
	("$@" >"$words" 2>&1 </dev/null; echo $? >"$code") >/dev/null 2>&1 </dev/null &
	for nap in ${first_naps:-}; do [ -s "$code" ] || sleep "$nap"; done
	written_before='' hung_for=''
	until [ -s "$code" ]; do
		written_now=$(sectors_written "$written_to")
		[ "$written_now" != "$written_before" ] || { hung_for=$limit; say_hung "$*"; return 1; }
		written_before=$written_now
		await "$limit" test -s "$code" >/dev/null
	done
	copy "$words"
	read -r done_code <"$code"
	rm -f "$words" "$code"
	return "$done_code"
}
say_hung() { printf '%s has not ended, and has written nothing for %s s: something below it hangs\n' "$1" "$hung_for"; } # COMMAND
sectors_written() { # DEVICE
	local count
	resolve "$1"
	if [ -r "$sys/stat" ] && read -r _ _ _ _ _ _ count _ <"$sys/stat"; then printf '%s' "$count"; else printf unknown; fi
}
device_at() { local what where; while read -r what where _; do [ "$where" != "$1" ] || { printf '%s' "$what"; return; }; done </proc/mounts; } # PLACE

# -- writing out while clients are still served. Otherwise they would wait for all of it during the unmount ---------------
FLUSH_FROM_KIB=16384 FLUSH_STALL_SECONDS=20
is_much_dirty() {
	local dirty_kib=0 counter amount
	[ -r /proc/meminfo ] && while read -r counter amount _; do
		case $counter in Dirty:) dirty_kib=$amount ;; Writeback:) dirty_kib=$((dirty_kib + amount)); break ;; esac
	done </proc/meminfo
	[ "$dirty_kib" -ge $FLUSH_FROM_KIB ]
}

flush_mount() { # DEVICE PLACE: fails only if the device takes no writes. Clients write meanwhile, so a further pass has less to do
	for _ in 1 2 3; do
		is_much_dirty || return 0
		while_writing "$1" $FLUSH_STALL_SECONDS flush "$2" || return
	done
}
flush() { env sync -f "$1"; return 0; } # PLACE: a file system that reports an error has to be stopped all the more

flush_drbd_mounts() { # all that is mounted from a DRBD device that is not frozen, or from a volume on one. A stop follows in any case
	local flushed
	is_much_dirty || return 0
	for flushed in /sys/class/block/drbd*; do
		[ -e "$flushed" ] && ! is_suspended "${flushed##*drbd}" || continue
		mounted_on "${flushed##*/}" user | while read -r _ user; do
			case $user in mount:*) flush_mount "/dev/${flushed##*/}" "${user#mount:}" || break ;; esac
		done
	done
	return 0
}

called_here() { # UNIT: its name on this node
	local each
	names_of "$1"
	for each in $names; do ! is_unit "$each" || { printf '%s' "$each"; return; }; done
	printf '%s' "$1"
}

forget_prepared() { # MOUNT: the other node may have changed the file system since this one had it
	local record line
	for record in "$PREPARED_DIR"/*; do
		# shellcheck disable=SC2094 # nothing is read after it is emptied
		[ ! -s "$record" ] || while IFS= read -r line; do [ "$line" != "$1" ] || { : >"$record"; break; }; done <"$record"
	done
}
