# A node's clock. `show_clock` starts no process: the kernel moves btime whenever the clock is set.
show_clock() {
	local name value uptime
	if [ -r /proc/stat ]; then
		while read -r name value; do
			[ "$name" != btime ] || { printf '==booted\n%s\n' "$value"; break; }
		done </proc/stat
	fi
	if [ -r $CLOCK_FILE ] && read -r value <$CLOCK_FILE; then printf '==record\n%s\n' "$value"; fi
	if [ -e $CLOCK_DOUBTED_FILE ]; then echo '==marked'; fi
	read -r uptime _ </proc/uptime && printf '==end %s\n' "$uptime"
}

show_time_sync() { # setting the clock by hand makes the kernel call it unsynchronised
	! command -v timedatectl >/dev/null || timedatectl show --property=NTPSynchronized --value
}

keep_clock_record() { # RECORD DOUBTED
	umask 022
	mkdir -p "${CLOCK_FILE%/*}" || return
	if [ "$2" = yes ]; then : >$CLOCK_DOUBTED_FILE; else rm -f $CLOCK_DOUBTED_FILE; fi &&
		printf '%s\n' "$1" >$CLOCK_FILE.new && mv $CLOCK_FILE.new $CLOCK_FILE
}
