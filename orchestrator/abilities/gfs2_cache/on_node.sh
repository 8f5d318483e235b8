#!/bin/bash
# Runs on both nodes at all times: `bash on_node.sh MOST-FILES`. At rest, it starts no process.
# Each cached file of GFS2 has two locks. Since Linux 6.10, DLM searches all locks once for each lock of a node that has left
# (find_grant_rsb in fs/dlm/lock.c), and clients wait meanwhile. The kernel can only drop the caches of all file systems at once.
POLL_SECONDS=3 LONGEST_PAUSE_SECONDS=60
mkfifo -m 600 "$RUNTIME_DIRECTORY/silent" && exec 9<>"$RUNTIME_DIRECTORY/silent" || exit
pause() { read -r -t "$1" -u 9; } # SECONDS

# Previous versions and a backup's snapshot have inodes without locks. The locks include some that only the other node holds.
has_more_than() { # FILES
	local inodes locks
	[ -r /sys/kernel/slab/gfs2_inode/objects ] || return
	read -r inodes _ </sys/kernel/slab/gfs2_inode/objects && [ "$inodes" -gt "$1" ] &&
		read -r locks _ </sys/kernel/slab/dlm_rsb/objects && [ "$locks" -gt $((2 * $1)) ]
}

# To drop a deleted file, the kernel has to write. It would wait for the thaw, with a lock that the thaw needs.
is_frozen() {
	local file frozen
	for file in /sys/fs/gfs2/*/freeze; do [ -r "$file" ] && read -r frozen <"$file" && [ "$frozen" = 1 ] && return; done
}

drop_caches() { # 2: the files of which no content is cached. 3: all files
	while is_frozen; do pause $POLL_SECONDS; done
	echo "$1" >/proc/sys/vm/drop_caches || exit
	pause 0.5 # the kernel frees their memory a moment later
	echo 1 >/sys/kernel/slab/gfs2_inode/shrink # each processor keeps free ones, which count as used
}

seconds=$POLL_SECONDS
while :; do
	if has_more_than "$1"; then
		drop_caches 2
		! has_more_than $(($1 / 2)) || drop_caches 3
		! has_more_than "$1" || { sync; drop_caches 3; }
	fi
	if has_more_than "$1"; then
		seconds=$((seconds * 2))
		[ "$seconds" -le $LONGEST_PAUSE_SECONDS ] || seconds=$LONGEST_PAUSE_SECONDS
		echo "more than $1 files of GFS2 are in use. The next try is in $seconds s"
	else
		seconds=$POLL_SECONDS
	fi
	pause "$seconds"
done
