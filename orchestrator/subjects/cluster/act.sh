# Starting and stopping corosync and the lock manager, and writing the cluster's key.
# Needs: layers/act.sh layers/look.sh node/lease.sh subjects/setup/act.sh
corosync_reads() { # FILE: the cluster's key may not be there yet, and any file is key enough to be read with
	{ printf 'totem {\n\tkeyfile: %s\n}\n' "$1"; cat "$1"; printf '\nlogging {\n\tto_stderr: yes\n}\n'; } >"$1.test"
	asked corosync -t -c "$1.test" || case $said in
	*"invalid option"*) ;; # before 3.0.2 it knows no -c
	*) printf '%s\n' "$said" | grep -v 'Engine exiting'; rm -f "$1.test"; return 1 ;;
	esac
	rm -f "$1.test"
}

write_authkey() { # BASE64: made once, the same on every node; "" makes it here
	(mkdir -p /etc/corosync && umask 077 && new_authkey "$1" >/etc/corosync/authkey.new && chmod 0400 /etc/corosync/authkey.new &&
		sync /etc/corosync/authkey.new && mv /etc/corosync/authkey.new /etc/corosync/authkey && sync /etc/corosync) ||
		{ unwritten /etc/corosync/authkey; return 1; }
}

new_authkey() { if [ -n "$1" ]; then printf '%s' "$1" | base64 -d; else dd if=/dev/urandom bs=256 count=1 status=none; fi; }

no_lockspace() {
	local space
	for space in /sys/kernel/dlm/*; do [ ! -d "$space" ] || { printf 'lockspace %s is in use\n' "${space##*/}"; return 76; }; done
}

# Below a GFS2, a restart of corosync, dlm or lvmlockd gets the node fenced, or hangs. Their packages do that when they are updated.
refuse_stops() { # yes|no. A shutdown still stops them
	local unit file
	for unit in corosync dlm lvmlockd; do
		file=${LOCKING_DROP_IN%UNIT*}$unit${LOCKING_DROP_IN#*UNIT}
		mkdir -p "${file%/*}" && printf '[Unit]\nRefuseManualStop=%s\n' "$1" >"$file" || return
	done
	systemctl daemon-reload
}

stop_lock_unit() { # UNIT. systemd is asked, because an earlier try may have ended before the reload
	case $(systemctl show -p RefuseManualStop "$1") in *=yes) refuse_stops no ;; esac
	service stop "$1"
}

# IDS of nodes that are known to be off: two_node waits for all once, and for them it must not (votequorum(5)). What runs with
# an older configuration is started anew; nothing may hold a lock then.
start_corosync() {
	if running corosync; then no_lockspace && stop_lock_unit corosync || return; fi
	service start corosync || return
	[ $# = 0 ] || corosync-cmapctl -s quorum.cancel_wait_for_all u8 1 || return
	await 25 corosync-quorumtool -s
}
stop_corosync() { stop_lock_unit corosync; }
# IDS of nodes that are known to be off, or have no lock manager: without a word it would wait post_join_delay for each node of
# corosync.conf that does not join it, and then have it fenced (dlm 4.2.0, daemon_cpg.c, startup_nodes).
start_dlm() {
	local id
	service start dlm && await 10 dlm_answers || return
	for id; do dlm_tool fence_ack "$id" || return; done
}
dlm_answers() { case $(dlm_tool status 2>&1) in *"quorate 1"*) ;; *) return 1 ;; esac; }
stop_dlm() { no_lockspace && stop_lock_unit dlm; } # with one in use it stays, and only its fencing dies (seen: dlm 4.2.0)
