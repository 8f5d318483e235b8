#!/bin/bash
# Runs on both nodes at all times. The lines above set $node, $other_node, $mounts and $most_files (0: only forecast).
# At rest, it starts no process.
# Each cached file of GFS2 has two locks, and the node that used the file first is their master. Since Linux 6.10, a master searches
# all its locks once for each lock that a lost node had there (find_grant_rsb in fs/dlm/lock.c), and clients wait meanwhile.
# So the master counts those foreign locks, and asks the other node to give them up. Linux can only drop all caches at once.
# Needs: node/lease.sh
POLL_SECONDS=3 LONGEST_PAUSE_SECONDS=60 ANSWER_SECONDS=20
SLABS=/sys/kernel/slab GFS2=/sys/fs/gfs2 MOUNTS=/proc/mounts
STEPS_PER_SECOND=20000000 # of that search
LEAST_FOREIGN=100         # the locks of the file system itself
REQUEST=.orchestrate-drop-cache-for-
permanent=0 forecast='' rest_seconds=$POLL_SECONDS rests_until=0
RESERVED_KIB=256 ROOM_SECONDS=15 ROOM_BLOCKS=256 # the room is looked at after so long and so many written blocks
room_due=0 written_at_look=0 written_at_drop=0

pause() { read -r -t "$1" -u 9; } # SECONDS

count() { local number=0; [ ! -r "$SLABS/$2/objects" ] || read -r number _ <"$SLABS/$2/objects"; printf -v "$1" %s "$number"; } # VARIABLE SLAB

# Into $locks, $own (those of this node's files), $foreign, and $steps of the search if the other node were lost now.
# Both differences can only be too low: versions have inodes without locks, and DLM's directory has resources without locks.
measure() { # also into $forecast and $permanent, the foreign locks that no drop ends
	local resources inodes inode_locks searched
	locks=0
	count locks dlm_lkb; count resources dlm_rsb; count inodes gfs2_inode; count inode_locks 'gfs2_glock(aspace)'
	own=$((inodes + inode_locks))
	foreign=$((locks - (own < resources ? own : resources)))
	[ "$foreign" -ge $permanent ] || permanent=$((foreign > 0 ? foreign : 0))
	foreign=$((foreign - permanent > LEAST_FOREIGN ? foreign - permanent : LEAST_FOREIGN))
	searched=$((locks < resources ? locks : resources))
	steps=$((foreign * (searched > foreign ? searched - foreign / 2 : foreign / 2)))
	[ "$forecast" = $((steps / STEPS_PER_SECOND)) ] || { forecast=$((steps / STEPS_PER_SECOND)); echo $forecast >"$RUNTIME_DIRECTORY/recovery-seconds"; }
}

measure_exactly() { # each processor keeps free objects, which count as used
	local slab
	pause 0.5 # the kernel frees them a moment after a drop
	for slab in dlm_lkb dlm_rsb gfs2_inode 'gfs2_glock(aspace)'; do echo 1 >"$SLABS/$slab/shrink"; done
	measure
}

is_slow() { [ "$steps" -gt $((2 * most_files * most_files)) ]; } # as if both nodes had only the same $most_files files
is_uncountable() { [ "$locks" -gt $((2 * most_files)) ] && [ $((own - locks)) -gt "$most_files" ]; } # the files of versions hide foreign locks

find_mounted() { # into $mounted. A mount's path has no blanks
	local where type mount
	mounted=''
	while read -r _ where type _; do
		for mount in $mounts; do [ "$type $where" != "gfs2 $mount" ] || mounted="$mounted$mount "; done
	done <"$MOUNTS"
}

is_frozen() {
	local file frozen
	for file in "$GFS2"/*/freeze; do [ -r "$file" ] && read -r frozen <"$file" && [ "$frozen" = 1 ] && return; done
}

# To drop a deleted file, the kernel has to write. It would wait for the thaw, with a lock that the thaw needs.
# So each freeze takes a lock on its own node. freeze.sh also locks the top folder, and GFS2 makes that hold on both nodes.
unless_frozen() { (run_with_locks "$@"); } # COMMAND...
run_with_locks() { # COMMAND...: in a shell of its own, whose end frees the locks
	local mount fd=10
	trap 'rm -f "$RUNTIME_DIRECTORY/busy"' EXIT
	: >"$RUNTIME_DIRECTORY/busy" # an unmount waits for it
	mkdir -p "$RUN" && exec 8>>"$RUN/freeze.lock" && flock --shared --nonblock 8 || exit
	find_mounted
	for mount in $mounted; do
		fd=$((fd + 10)) # bash itself takes the numbers from 10 on
		eval "exec $fd"'<"$mount"' && flock --shared --nonblock "$fd" || exit
	done
	! is_frozen && "$@"
}

drop_caches() { echo "$1" >/proc/sys/vm/drop_caches; } # 2: the files of which no content is cached. 3: all files

drop_own_files() {
	unless_frozen drop_caches 2 && measure_exactly || return
	[ "$own" -le $((most_files / 2)) ] || { unless_frozen drop_caches 3 && measure_exactly; } || return
	[ "$own" -le $((most_files / 2)) ] || { sync; unless_frozen drop_caches 3 && measure_exactly; }
}

request_path() { if [ -d "$1/.orchestrate" ]; then request=$1/.orchestrate/$REQUEST$2; else request=$1/$REQUEST$2; fi; } # MOUNT NODE, into $request

answer_requests() { # deleting the file is the answer
	local mount request
	find_mounted
	for mount in $mounted; do
		request_path "$mount" "$other_node"
		[ -e "$request" ] && drop_own_files && unless_frozen rm -f "$request" && echo "emptied the caches, because $other_node has asked for that"
	done
}

count_resource_groups() { # into $groups. `up` makes them of 256 MiB, and of 2 GiB from 1 TiB on. Versions are read-only
	local file sectors read_only
	groups=0
	for file in "$GFS2"/*/device/size; do
		[ -r "$file" ] && read -r read_only <"${file%size}ro" && [ "$read_only" = 0 ] && read -r sectors <"$file" || continue
		groups=$((groups + (sectors >> (sectors >> 31 ? 22 : 19))))
	done
}

# A node with few files does not answer. What stays are the locks of resource groups, which only an unmount ends.
ask_other_node() { # into $permanent
	local request groups deadline="$((SECONDS + ANSWER_SECONDS))"
	find_mounted
	[ -n "$mounted" ] && request_path "${mounted%% *}" "$node" || return
	[ -e "$request" ] || unless_frozen dd if=/dev/null of="$request" conv=excl status=none || return # follows no link
	while [ -e "$request" ] && [ $SECONDS -lt $deadline ]; do
		pause 0.5
		answer_requests # both may ask at once
	done
	[ ! -e "$request" ] || unless_frozen rm -f "$request" || return
	count_resource_groups
	permanent=0
	measure_exactly
	permanent=$((foreign < groups ? foreign : groups))
	measure
}

shorten_recovery() { # fails if a take-over stays slow
	measure_exactly
	if is_slow && [ "$foreign" -gt $((most_files / 2)) ]; then ask_other_node; fi
	if is_slow || is_uncountable; then drop_own_files && echo 'emptied the caches, to keep a take-over short'; fi
	! is_slow
}

keep_limit() { # after a failure it rests: into $rest_seconds and $rests_until
	[ "$own" -le $((most_files / 10)) ] || answer_requests
	is_slow || is_uncountable || { rest_seconds=$POLL_SECONDS; return; }
	if [ $SECONDS -lt "$rests_until" ] || is_frozen || shorten_recovery; then return; fi
	rest_seconds=$((rest_seconds * 2 < LONGEST_PAUSE_SECONDS ? rest_seconds * 2 : LONGEST_PAUSE_SECONDS))
	rests_until=$((SECONDS + rest_seconds))
	echo "$other_node still has about $foreign locks here. The next try is in $rest_seconds s"
}

count_written_blocks() { # into $written
	local file sectors
	written=0
	for file in "$GFS2"/*/device/stat; do
		[ -r "$file" ] && read -r _ _ _ _ _ _ sectors _ <"$file" && written=$((written + sectors / 8))
	done
}

lacks_room_for() { # KIB: whether a mounted file system has less
	local mount free
	for mount in $mounted; do
		free=$(stat -f -c '%a %S' "$mount") && [ $((${free% *} * (${free#* } / 1024))) -lt "$1" ] && return
	done
}

# If a closed file gets its first attribute, as with rsync -A or setfacl -R, GFS2 reserves room for it until it leaves the cache
# (rg_mblk_search in fs/gfs2/rgrp.c). Clients then get ENOSPC although room is free. Only debugfs could tell which files have
# a reservation, but each of them is cached, and has had a block written.
free_reservations() { # sets $room_due, $written_at_look and $written_at_drop
	local written files
	[ $SECONDS -ge "$room_due" ] || return 0
	count_written_blocks
	[ "$written" -ge "$written_at_look" ] || written_at_look=0 written_at_drop=0 # it was unmounted
	[ "$written" -ge $((written_at_look + ROOM_BLOCKS)) ] || return 0
	room_due=$((SECONDS + ROOM_SECONDS))
	files=$((own / 2 < written - written_at_drop ? own / 2 : written - written_at_drop))
	if [ $files -ge $ROOM_BLOCKS ] && unless_frozen lacks_room_for $((2 * files * RESERVED_KIB)); then
		sync
		unless_frozen drop_caches 3 || return
		written_at_drop=$written
		echo 'emptied the caches, to free the room that GFS2 may have reserved for their files'
	fi
	written_at_look=$written
}

watch_locks() {
	mkfifo -m 600 "$RUNTIME_DIRECTORY/silent" && exec 9<>"$RUNTIME_DIRECTORY/silent" || exit
	while :; do
		measure
		[ "$most_files" = 0 ] || { keep_limit; free_reservations; }
		pause $POLL_SECONDS
	done
}
