# This node's job and its record of backups. It starts no process. The job comes first, because it writes the record before it ends.
show_backups() {
	local pid line
	if [ -r $BACKUP_JOB_DIR/state ] && read -r pid line <$BACKUP_JOB_DIR/state; then
		if [ "/proc/$pid/fd/9" -ef $BACKUP_JOB_DIR/lock ]; then printf '==running\n%s\n' "$line"; else printf '==ended\n%s\n' "$line"; fi
	fi
	[ ! -e $BACKUPS_FILE ] || { read -r line <$BACKUPS_FILE && printf '==record\n%s\n' "$line"; } || [ -r $BACKUPS_FILE ]
}
