# When corosync loses a node, dlm_controld can close the kernel's connection to it a moment before it stops the lockspaces. A lock
# request in between is lost for ever, or crashes the kernel (send_lookup and send_request in fs/dlm/lock.c).
# DRBD notices the loss earlier. So its handler pauses dlm_controld until the loss is certain, and stops the lockspaces itself.
# dlm_controld then does all of its usual work. Its own stop changes nothing (dlm_ls_stop in fs/dlm/member.c).
#
# A lockspace starts again only after a change of its members. So it may be stopped only if such a change is certain to follow.
DLM_CONFIG=/sys/kernel/config/dlm/cluster LOCKSPACES=/sys/kernel/dlm DLM_PID=/run/dlm_controld/dlm_controld.pid

has_lock_connection() { [ -d "$DLM_CONFIG/comms/$victim_id" ]; }

corosync_links_are_down() { # fails with a transport other than knet
	case $(timeout 5 corosync-cmapctl -m stats "stats.knet.node$victim_id." 2>/dev/null) in
	*'.connected (u8) = 1'*) return 1 ;;
	*'.connected (u8) = 0'*) return 0 ;;
	*) return 1 ;;
	esac
}

has_left_corosync() {
	case $(timeout 5 corosync-cmapctl -g "runtime.members.$victim_id.status" 2>/dev/null) in *'= left') ;; *) return 1 ;; esac
}

await_dead_links() { # POLLS: they count from the handler's end, because a fence takes the links down only a little later
	local polls="$1"
	until corosync_links_are_down; do
		[ -d "/proc/$$" ] || polls=$((polls - 1))
		[ "$polls" -gt 0 ] && has_lock_connection || return
		sleep 0.5 # between two polls
	done
}

await_certain_loss() { # POLLS TIME: fails if corosync reaches the victim again
	local polls="$1"
	until off_since "$2" || has_left_corosync; do
		polls=$((polls - 1))
		[ "$polls" -gt 0 ] && corosync_links_are_down || return
		sleep 0.5 # between two polls
	done
}

stop_shared_lockspaces() { # dlm_controld removes the victim's folder before it starts a lockspace again
	local space
	for space in "$DLM_CONFIG"/spaces/*; do
		[ ! -d "$space/nodes/$victim_id" ] || echo 0 >"$LOCKSPACES/${space##*/}/control"
	done
	log "the locks are stopped before their connection to $victim closes"
}

stop_locks_at_loss() { # TIME
	local polls pid program
	read -r pid _ </proc/self/stat && renice -n -20 -p "$pid" # a busy node must neither miss the moment, nor prolong the pause
	polls=$(polls_until_loss)
	while has_lock_connection && await_dead_links "$polls" && has_lock_connection; do
		read -r pid <"$DLM_PID" && read -r program <"/proc/$pid/comm" && [ "$program" = dlm_controld ] || return
		trap : HUP INT TERM # these end only the subshell, so that dlm_controld always continues
		kill -STOP "$pid" && (await_certain_loss "$polls" "$1" && stop_shared_lockspaces)
		kill -CONT "$pid"
		! corosync_links_are_down || return # a link that has come back can fail again before DRBD connects
	done
}

stop_locks_in_background() { # TIME: the handlers of several resources take turns
	has_lock_connection || return 0
	(exec 8>"$RUN/stop-locks.lock"; flock 8 && stop_locks_at_loss "$1") </dev/null >/dev/null 2>&1 &
}
