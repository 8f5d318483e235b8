# What corosync and the lock manager say of the cluster, and what the kernel says of its locks.
# Needs: layers/look.sh node/load.sh node/look.sh subjects/fencing/look.sh
look_cluster() { # right after `look_stack`, whose list of daemons it continues
	has_older_conf && printf 'older corosync\n'
	if running dlm; then # it knows of quorum, too
		say dlm; members=$(patiently 2 dlm_tool status 2>&1); code=$?
		printf '%s\ncode %s\n' "$members" $code
	fi
	case ${members:-} in
	*quorate*) ;;
	*) if running corosync; then say quorum; patiently 2 corosync-quorumtool -s 2>&1; printf 'code %s\n' $?; fi ;;
	esac
	say_off # at once, because it removes marks that $members contradicts
	say_fencing
	say_locks
	case $stopped$withdrawn${members:-gone} in
	*yes*gone|noyes*) say hung; dmesg | grep -E 'dlm user daemon left|about to withdraw' ;; # since when; the rest dlm_tool knows
	esac
	say authkey
	if [ -r /etc/corosync/authkey ]; then base64 -w 0 /etc/corosync/authkey; printf '\n'; fi
}

has_older_conf() { # corosync began before its file was written. One from the future, by a clock that was ahead, would always be newer
	[ -e /run/corosync.pid ] && [ /etc/corosync/corosync.conf -nt /run/corosync.pid ] && [ ! /etc/corosync/corosync.conf -nt /proc/self ]
}

say_locks() {
	say kernel-locks
	spaces
	case ${members:-gone} in
	gone|*"
fence "*) ;; # nobody starts them again before somebody is off
	*) for _ in 1 2 3 4; do # whoever joins or leaves a lockspace stops it on all nodes for a moment: that is not how it is
		[ $stopped = yes ] || break
		sleep 0.2
		spaces
	done ;;
	esac
	printf '%s' "$spaces"
	withdrawn=no
	for table in /sys/fs/gfs2/*; do
		[ -r "$table/withdraw" ] || continue
		read -r line <"$table/withdraw" && [ "$line" != 0 ] && withdrawn=yes && printf 'withdrawn %s\n' "${table##*/}"
		read -r line <"$table/lock_module/block" && [ "$line" != 0 ] && printf 'blocked %s\n' "${table##*/}"
	done
	if [ $stopped = yes ]; then say lockspaces; patiently 2 dlm_tool ls 2>&1; fi # its words say what it waits for
}

spaces() { # into $spaces, a line for each lockspace of the kernel; $stopped: is one of them stopped
	spaces='' stopped=no
	for space in /sys/kernel/dlm/*; do
		[ -r "$space/recover_status" ] && read -r line <"$space/recover_status" || continue
		spaces="${spaces}space ${space##*/} $line
"
		case $line in [4-7c-f]?) ;; *) stopped=yes ;; esac # 0x40: DONE, in fs/dlm/dlm_internal.h
	done
}
