# Whether the NFS server runs where its address is, and records its clients.
# A stop can hang in the kernel until the next boot, and then so does whatever reads the server's files in /proc.
# Needs: node/look.sh node/look_managers.sh
NFS_STOP_SECONDS=60
nfsd_is_stopping() {
	[ -r $NFS_STOPPING_FILE ] && read -r stopper stopping_since <$NFS_STOPPING_FILE &&
		[ -r "/proc/$stopper/comm" ] && read -r stopper <"/proc/$stopper/comm" && [ "$stopper" = rpc.nfsd ]
}
nfsd_hangs() { nfsd_is_stopping && read -r uptime _ </proc/uptime && [ $((${uptime%.*} - stopping_since)) -ge $NFS_STOP_SECONDS ]; }
nfsd_runs() { ! nfsd_is_stopping && [ -r /proc/fs/nfsd/threads ] && read -r nfsd_threads </proc/fs/nfsd/threads && [ "$nfsd_threads" != 0 ]; }
look_nfs_at() { nfsd_runs || [ -z "$(ip -o addr show to "$1")" ] || say nfs-missing; } # ADDRESS, which ctdb moves
look_nfs_clients() { # the settings have more than their first line if the lists are on the replicated disk
	! nfsd_hangs || say nfs-hangs
	nfsd_runs && [ -r $NFS_SETTINGS_FILE ] || return 0
	unit_runs nfsdcld && { read -r _ && read -r _; } <$NFS_SETTINGS_FILE || say nfs-untracked
}
