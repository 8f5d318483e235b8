# Runs the NFS server with its lists of clients on the replicated disk, so that they reclaim their locks from the other node.
# systemd and ctdb call it. After look.sh. The lines above it set $mount, $state, $address, $lease_seconds and $grace_seconds.
# Needs: node/lease.sh subjects/exports/look.sh
PATH=/usr/sbin:/usr/bin:/sbin:/bin
NOTIFIER=orchestrate-nfs-notify
LEASES_SETTING=/proc/sys/fs/leases-enable

at_once() { systemctl --job-mode=ignore-dependencies "$@"; } # the job of nfs-server waits for this script
has_entries() { local entry; for entry in "$1"/*; do [ -e "$entry" ]; return; done; } # FOLDER

take_state() {
	! nfsd_runs && mountpoint -q "$mount" || return 0
	{ [ -d "$RUN" ] || mkdir -p "$RUN"; } && echo "# $address" >$NFS_SETTINGS_FILE || return
	prepare_state || { echo "$state cannot be used, so clients lose their locks at a move"; return 1; }
	printf '[nfsdcld]\nstoragedir = "%s"\n[statd]\nstate-directory-path = "%s"\n' "$state/nfsdcld" "$state/statd" >>$NFS_SETTINGS_FILE
	at_once restart nfsdcld rpc-statd || { systemctl reset-failed nfsdcld rpc-statd; at_once start nfsdcld rpc-statd; }
}

# sm-notify gets a list of its own. From statd's list it would also remove the clients that have come back already.
list_clients_to_notify() { ! has_entries "$state/statd/sm" || ln -f "$state/statd/sm/"* "$state/notify/sm.bak/"; }

# A client that waits for a lock can outlast lockd in the kernel ("couldn't shutdown host module"). The next lockd of this boot then takes
# it for recorded, and never tells statd of it. So what is left in statd's list after a stop is put back at the next start here.
keep_monitored_clients() {
	[ ! -d $NFS_MONITORED_DIR ] || rm -r $NFS_MONITORED_DIR
	! has_entries "$state/statd/sm" || cp -r "$state/statd/sm" $NFS_MONITORED_DIR
}
renew_list_of_statd() {
	! has_entries "$state/statd/sm" || rm -f "$state/statd/sm/"* || return
	! has_entries $NFS_MONITORED_DIR || { cp "$NFS_MONITORED_DIR"/* "$state/statd/sm/" && sync "$state/statd/sm/"* "$state/statd/sm"; }
}

prepare_state() {
	local owned_as usual
	case $(stat -c %u:%A "${state%/*}" 2>/dev/null) in '' | 0:d????-??-?) ;; *) return 1 ;; esac # only root may have written there
	[ -d "$state/notify/sm.bak" ] || mkdir -p "$state/nfsdcld" "$state/statd/sm" "$state/notify/sm" "$state/notify/sm.bak" || return
	list_clients_to_notify && renew_list_of_statd || return
	owned_as=/ # statd runs as the owner of its list. Its user may have another number on the other node, or no way into the mount
	case $(stat -L -c %A "$mount") in *[xt]) for usual in /var/lib/nfs/sm /var/lib/nfs/statd/sm; do [ ! -d "$usual" ] || owned_as=$usual; done ;; esac
	chown -R --reference="$owned_as" "$state/statd/sm" "$state/notify/sm" "$state/notify/sm.bak"
}

# Linux gives a delegation to the first client that reclaims an open file, even if that client had none. The client then grants itself a
# lock that another one is about to reclaim. A delegation is a lease, and only this setting turns it off.
forbid_delegations() {
	local allowed
	read -r allowed <$LEASES_SETTING
	[ "$allowed" = 0 ] || { true >$NFS_LEASES_OFF_FILE; echo 0 >$LEASES_SETTING; }
}
restore_leases() { [ ! -e $NFS_LEASES_OFF_FILE ] || echo 1 >$LEASES_SETTING; }

# An NFSv4.1 client reclaims only from a server with the same scope, which is the host name. Older nfs-utils have no setting for it.
serve() {
	[ -e $NFS_SETTINGS_FILE ] || exec rpc.nfsd
	forbid_delegations
	# shellcheck disable=SC2016 # another shell reads its variables
	unshare -u sh -c 'echo "$0" >/proc/sys/kernel/hostname; exec rpc.nfsd "$@"' "nfs-$address" -L "$lease_seconds" -G "$grace_seconds" || return
	grep -q +3 /proc/fs/nfsd/versions || return 0 # only NFS 3 has lockd
	if has_entries "$state/notify/sm.bak"; then start_notifier; else echo Y >/proc/fs/lockd/nlm_end_grace; fi
	return 0
}

start_notifier() { # sm-notify sends only from an address that has a name, so it gets an /etc/hosts of its own
	{ cat /etc/hosts; printf '\n%s %s\n' "$address" "$address"; } >"$RUN/nfs-hosts"
	systemd-run -q --no-block --collect --unit "$NOTIFIER" -p DefaultDependencies=no \
		-p BindReadOnlyPaths="$RUN/nfs-hosts":/etc/hosts -p InaccessiblePaths=-/run/nscd /bin/sh "$0" notify
}
notify() { # it gives a client up after 15 minutes
	until [ -n "$(ip -o addr show to "$address" -tentative)" ]; do sleep 0.3; done
	sm-notify -d -f -P "$state/notify" -v "$address"
	rm -f "$state/notify/sm.bak/"*
}

stop_nfsd() {
	local uptime stopping
	read -r uptime _ </proc/uptime
	rpc.nfsd 0 &
	stopping=$!
	echo "$stopping ${uptime%.*}" >$NFS_STOPPING_FILE
	if grep -qF " $mount gfs2 " /proc/mounts && ! ends_soon $stopping; then drop_locks_of_clients $stopping; fi
	wait $stopping && rm -f $NFS_STOPPING_FILE
}
ends_soon() { # PID
	local pause
	for pause in 0.1 0.1 0.2 0.2 0.4 0.5 0.5 0.5 0.5; do sleep $pause; [ -d "/proc/$1" ] || return 0; done
	return 1
}

# On GFS2, a thread of the server waits for each lock that an NFS 4.1 client waits for. The stop waits for that thread, and the holder can no
# longer unlock. So the server forgets its clients. nfsdcld first leaves the list on the replicated disk, with which they reclaim their locks.
# The kernel would wait for a missing nfsdcld, and systemd starts no unit during a shutdown. So one runs here, with the node's own list.
drop_locks_of_clients() { # PID of the stop
	local control stand_in
	echo "# $address" >$NFS_SETTINGS_FILE && at_once stop nfsdcld || return
	timeout 90 nfsdcld -F >/dev/null 2>&1 &
	stand_in=$!
	for control in /proc/fs/nfsd/clients/*/ctl; do # all at once, because each one waits for the requests of its client
		[ ! -e "$control" ] || echo expire >"$control" &
	done
	until ends_soon "$1"; do [ -d "/proc/$stand_in" ] || return; done
	kill $stand_in
}
stop_serving() { # a lockd that stops has statd forget its clients, although they still count on their locks
	grep -qs statd $NFS_SETTINGS_FILE || exec rpc.nfsd 0
	list_clients_to_notify
	stop_nfsd && keep_monitored_clients
}

# They would keep the mount busy. lockd may still run, and GFS2 can grant it a lock while it stops ("dangling lock").
# unlock_filesystem is not used: from Linux 6.9 on it also reads the state of NFS 4, and some kernels crash if the server has freed that.
# unlock_ip refuses IPv6 addresses. A write also fails while locks through another address remain, which the shell would log as an
# I/O error. If locks remain at the end, the unmount reports that.
drop_locks_of_lockd() {
	local own
	echo "$address" >/proc/fs/nfsd/unlock_ip 2>/dev/null
	ip -4 -o addr | while read -r _ _ _ own _; do echo "${own%/*}" >/proc/fs/nfsd/unlock_ip 2>/dev/null; done
}

release_state() { # a node that mounts NFSv3 itself keeps its lockd, and needs statd again
	[ -e $NFS_SETTINGS_FILE ] || return 0
	! nfsd_runs || stop_nfsd # systemd has given up stop_serving, which waited for the disk. The server would hold the mount
	restore_leases
	rm -f $NFS_SETTINGS_FILE $NFS_LEASES_OFF_FILE
	at_once stop nfsdcld rpc-statd "$NOTIFIER*"
	! grep -qF -e " $mount gfs2 " -e ' nfs ' /proc/mounts || drop_locks_of_lockd
	grep -q '^[^ ]* [^ ]* nfs ' /proc/mounts || return 0
	systemctl start --no-block rpc-statd
}

# ctdb bans a node whose event fails or lasts too long, and Samba's clients must not pay for NFS. systemd's job goes on after the limit.
start_server() { timeout 6 systemctl restart nfs-server; return 0; }
stop_server() { # if this only cancels a start, systemd runs no ExecStopPost
	timeout 15 systemctl --job-mode=ignore-dependencies stop orchestrate-nfs-state nfs-server && release_state
	return 0
}

case $1 in
take-state) take_state ;;
serve) serve ;;
notify) notify ;;
stop-serving) stop_serving ;;
release-state) release_state ;;
stop) stop_server ;;
monitor) ! nfsd_hangs || { echo 'the NFS server hangs, so it could not start with an address'; exit 1; } ;;
takeip) [ "$3" != "$address" ] || start_server ;;
releaseip) [ "$3" != "$address" ] || stop_server ;;
esac
