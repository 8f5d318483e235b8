# Ends a script whose disks stand still. The script is the child of a `timeout` with a limit of days.
# Needs: node/disk_counters.sh
watch_disks() { # SECONDS SECTORS DEVICE...: they have to move so many sectors in each such period
	end_when_disks_rest "$@" >/dev/null 2>&1 </dev/null &
	disk_watch=$!
}

end_when_disks_rest() {
	period=$1 least=$2; shift 2
	count_sectors "$@"
	trap 'kill -s KILL $!; exit' TERM
	while :; do
		before=$moved_sectors
		sleep "$period" &
		wait $!
		count_sectors "$@"
		[ $((moved_sectors - before)) -ge "$least" ] && [ -e /proc/$$ ] || break
	done
	[ ! -e /proc/$$ ] || kill -s ALRM "$PPID" # to `timeout` this means that the time is up
}

end_disk_watch() { # CODE: it is returned
	kill "$disk_watch" 2>/dev/null
	return "$1"
}
