# Prints the verdict of this node's supervisor, unless something has changed since. Starts no process.

show_verdict() { # RECORD...
	local uptime pid verdict stat place
	[ -r $VERDICT_FILE ] && read -r pid verdict <$VERDICT_FILE && [ -r "/proc/$pid/stat" ] && read -r stat <"/proc/$pid/stat" || return 0
	case ${stat##*) } in [RS]*) ;; *) return 0 ;; esac # it is stopped, waits for a disk, or has ended
	# The file has the time of its oldest look
	for place; do
		# shellcheck disable=SC3013 # dash, bash and BusyBox have -nt
		[ ! "$place" -nt $VERDICT_FILE ] || return 0
	done
	read -r uptime _ </proc/uptime
	printf '%s %s\n' "$uptime" "$verdict"
}
