# The job in the folder $1, if this node has had one since its boot. It starts no process.
show_backup_job() {
	local pid line
	if [ -r "$1/state" ] && read -r pid line <"$1/state"; then
		if [ "/proc/$pid/fd/9" -ef "$1/lock" ]; then printf '==running\n%s\n' "$line"; else printf '==ended\n%s\n' "$line"; fi
	fi
}

# This node's job and its record of backups. The job comes first, because it writes the record before it ends.
show_backups() { # [.PLACE]
	local line file="$BACKUPS_FILE${1:-}"
	show_backup_job $BACKUP_JOB_DIR
	[ ! -e $UNDECIDED_FILE ] || printf '==paused\n'
	[ ! -e "$file" ] || { read -r line <"$file" && printf '==record\n%s\n' "$line"; } || [ -r "$file" ]
}

show_mount_points() { # without those that only wait for their disk
	local where type
	printf '==mounts\n'
	while read -r _ where type _; do [ "$type" = autofs ] || printf '%b\n' "$where"; done </proc/mounts
}
