# When corosync loses a node, dlm_controld can close the kernel's connection to it a moment before it stops the locks. A lock
# request in between is lost for ever, or crashes the kernel (send_lookup and send_request in fs/dlm/lock.c).
# dlm_controld closes the connection by removing a folder, and only logs a failure. So a mount keeps that folder from the moment
# in which DRBD loses the peer, which is earlier. The folder is removed here when the locks have stopped.
DLM_CONFIG=/sys/kernel/config/dlm/cluster

shares_locks_with_victim() {
	local member
	for member in "$DLM_CONFIG"/spaces/*/nodes/"$victim_id"; do [ -d "$member" ] && [ -d "$DLM_CONFIG/comms/$victim_id" ]; return; done
}

status_in_corosync() { timeout 5 corosync-cmapctl -g "runtime.members.$victim_id.status" 2>/dev/null; }

has_stopped_locks() { # dlm_controld answers only between two batches of events, and corosync sends the new quorum last
	local members
	members=$(timeout 5 dlm_tool status 2>/dev/null)
	case $members in '' | *"node $victim_id M "*) return 1 ;; esac
	is_of_one_moment "$members"
}

await_stopped_locks() { # TIME: fails if the handler has ended without a fence, or after a minute without a result
	local polls=60
	while [ "$polls" -gt 0 ]; do
		sleep 1 # no client waits for this, and each poll takes processor time from the take-over
		case $(status_in_corosync) in
		*left) ! has_stopped_locks || return 0 ;;
		*joined) if [ -d "/proc/$$" ]; then polls=60; else off_since "$1" || return; fi ;;
		esac
		polls=$((polls - 1))
	done
	return 1
}

close_lock_connection_late() { # TIME
	local folder="$DLM_CONFIG/comms/$victim_id" status=''
	case $(status_in_corosync) in *joined) ;; *) return 0 ;; esac
	shares_locks_with_victim && mount --bind "$folder" "$folder" || return
	! await_stopped_locks "$1" || status=left
	umount -l "$folder"
	[ -n "$status" ] || status=$(status_in_corosync)
	case $status in *left) rmdir "$folder" ;; esac # if it stayed, the node could not join the locks again
}

keep_lock_connection() { # TIME: the handlers of several resources take turns
	shares_locks_with_victim || return 0
	(exec 8>"$RUN/lock-connection.lock"; flock 8 && close_lock_connection_late "$1") </dev/null >/dev/null 2>&1 &
}
