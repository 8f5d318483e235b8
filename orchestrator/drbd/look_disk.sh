# What a backing disk is and holds, and who has it. In the same shell as look.sh, whose `first` and `have` it uses.
# Needs: drbd/look.sh node/lease.sh node/look.sh node/look_managers.sh
resolve() { # DISK: into $disk what it is a name of, into $sys where the kernel describes it
	disk=$1
	[ -L "$disk" ] && have readlink && disk=$(readlink -f "$disk")
	name=${disk#/dev/}
	case $name in */*) name=$(printf '%s' "$name" | tr / '!') ;; esac # /dev/cciss/c0d0 is cciss!c0d0 there
	sys=/sys/class/block/$name
}

lvm_is_activating() { # udev starts such a unit for each volume group (lvmautoactivation(7)), and sshd does not wait for it
	local procs
	for procs in /sys/fs/cgroup/system.slice/lvm-activate-*.service/cgroup.procs; do
		[ -r "$procs" ] && read -r _ <"$procs" && return 0
	done
	return 1
}

look_disk() { # DISK MINOR ZEROS ATTACHED NAME
	resolve "$1"
	printf 'disk %s\n' "$disk"
	look_users "$2"
	[ -b "$disk" ] || { printf 'nodevice\n'; ! lvm_is_activating || printf 'lvm is activating\n'; return; }
	printf 'sectors '; first "$sys/size"
	if [ -e "$sys/partition" ]; then queue=$sys/../queue; else queue=$sys/queue; fi
	[ ! -r "$queue/logical_block_size" ] || { printf 'sector-bytes '; first "$queue/logical_block_size"; }
	taker='' # the DRBD device that has the disk, if it is not the one of cluster.toml
	for holder in "$sys"/holders/* "$sys"/*/holders/*; do # those of its partitions, too
		[ -e "$holder" ] && [ "${holder##*/}" != "drbd$2" ] || continue
		drbd_has "${holder##*/}" && continue
		ours "${holder##*/}" "$5" && continue
		printf 'holder %s\n' "${holder##*/}"
		mounted_on "${holder##*/}" holder
	done
	if [ -z "$taker" ]; then
		numbers=" $disk $1 "
		number_of_device "${sys##*/}"
		for part in "$sys"/*/partition; do [ ! -e "$part" ] || { part=${part%/partition}; number_of_device "${part##*/}"; }; done
		mounts_of holder
	fi
	[ ! -s "$ALONE_DIR/$5" ] || { printf 'alone since '; first "$ALONE_DIR/$5"; }
	look_mark "$5" "$4$taker" "${taker:-drbd$2}"
	[ "$4$taker" != no ] || look_unused "$1" "$2" "$3"
	look_record "$5" "$1" "$4"
}

# NAME DISK ATTACHED: after `look_unused`. A run also notes a disk that has lost its metadata, because that may come back without the data.
look_record() {
	noted=none
	[ ! -r "$DISKS_DIR/$1" ] || read -r noted noted_id <"$DISKS_DIR/$1"
	id_of_disk
	case $noted in known | equal | differs) [ "$noted_id" = "$disk_id" ] || noted=other ;; esac
	case $noted in none | known) ;; *) printf 'record %s\n' "$noted" ;; esac
	case ${tidy:-no}:$3:$noted:${no_metadata:-} in
	yes:yes:equal:* | yes:yes:trusted:*) renew_disk_record "$1" "$2" ;;
	yes:yes:none:*) # another manager attaches a new disk without renewing the record
		[ -z "$disk_id" ] || unit_runs pacemaker || unit_runs drbd-reactor || renew_disk_record "$1" "$2" ;;
	yes:no:known:yes | yes:no:equal:yes | yes:no:trusted:yes) record_disk "$1" "$2" lost 2>/dev/null ;;
	esac
	no_metadata=''
	[ -r "$SAMPLES_FILE.$1" ] && read -r sampled_at sampled <"$SAMPLES_FILE.$1" && read -r look_time _ </proc/uptime || return 0
	[ $((${look_time%.*} - sampled_at)) -gt 120 ] || printf 'samples %s\n' "$sampled"
}

id_of_disk() { # after `resolve`: into $disk_id what a new volume or disk does not share with the old one, if the kernel knows such a thing
	disk_id=''
	for id_file in "$sys/dm/uuid" "$sys/wwid" "$sys/device/wwid"; do
		[ -z "$disk_id" ] && [ -r "$id_file" ] || continue
		read -r disk_id 2>/dev/null <"$id_file"
	done
	return 0
}

record_disk() { resolve "$2"; id_of_disk; write_mark "$DISKS_DIR/$1" "$3 $disk_id"; } # NAME DISK WORD

renew_disk_record() { # NAME DISK: DRBD has it now. A system disk that cannot be written must not keep the data from being served
	resolve "$2"
	id_of_disk
	[ -n "$disk_id" ] || [ -e "$DISKS_DIR/$1" ] || return 0
	[ -r "$DISKS_DIR/$1" ] && read -r noted <"$DISKS_DIR/$1" && [ "$noted" = "known $disk_id" ] || record_disk "$1" "$2" known 2>/dev/null || :
}

look_head() { # after `resolve`: how the data begins
	blkid -p -n nodrbd -o export "$disk" >/dev/null 2>&1
	case $? in 0) printf 'head signed\n'; return ;; 2) ;; *) return 0 ;; esac
	cmp -s -n 4096 "$disk" /dev/zero
	case $? in 0) printf 'head blank\n' ;; 1) printf 'head written\n' ;; esac
}

look_unused() { # DISK MINOR ZEROS: DRBD does not have it: its metadata, and what else is on it
	metadata_of "$2" "$disk"
	found=$(gi_of_disk "$2" "$disk" 2>&1)
	code=$?
	case $code$found in
	1 | 255 | *'No valid meta data found'*) # drbdmeta before 9.4 and since 9.32 exits with 255 where others exit with 1
		old_end_unread=''
		if where_it_ended "$2"; then code=0; printf 'metadata moved\n'
		elif [ -n "$old_end_unread" ]; then printf 'old end unread %s\n' "$old_end_unread"; return
		elif of_other_drbd; then printf 'metadata of %s\ngi %s\n' "$theirs" "$found"; return
		else no_metadata=yes; printf 'metadata missing\n'; fi ;;
	[!0]*) case $(blkid -p -o export "$disk" 2>/dev/null) in *TYPE=drbd*) printf 'metadata there\n' ;; esac ;; # somebody has the disk
	esac
	printf 'gi %s\n' "$found"
	[ $code != 0 ] || for copy in ${copies:-}; do # RESOURCE:NAME=NODE-ID of each of several peers: the metadata has a bitmap for each
		[ "${copy%%:*}" = "${resource:-}" ] || continue
		copy=${copy#*:}
		printf 'for %s %s\n' "${copy%=*}" "$(gi_of_disk "$2" "$disk" "${copy##*=}" 2>&1)"
	done
	case $code:$found in 0:000000000000000[45]:*) ;; 0:*) look_head ;; esac
	[ "$3" != - ] || return 0
	if [ "$code$index" = 0internal ]; then look_contents "$disk" 0 "$sys" head; else look_contents "$disk" "$3" "$sys"; fi # new metadata may lie over data
}

of_other_drbd() { # after metadata_of: the metadata is that of the DRBD which this node does not have: into $theirs and $found
	case $generation$old in
	9*) theirs=8.4; set -- "$(drbdmeta - v08 "$where" "$index" get-gi 2>/dev/null)" ;;
	8no) theirs=9; set -- "$(drbdmeta - v09 "$where" "$index" get-gi --node-id "${peer_id:-0}" 2>/dev/null)" ;;
	*) return 1 ;;
	esac
	case $1 in *:*:*) found=$1 ;; *) return 1 ;; esac
}

where_it_ended() { # MINOR: the disk was enlarged while DRBD was down, and its metadata is at the old end: into $found. `drbdadm attach` moves it
	[ "$index" = internal ] && [ -r "/var/lib/drbd/drbd-minor-$1.lkbd" ] && read -r ended _ <"/var/lib/drbd/drbd-minor-$1.lkbd" || return
	read -r sectors <"$sys/size"
	[ "$ended" -lt $((sectors * 512)) ] || { [ "$ended" = $((sectors * 512)) ] || printf 'ended %s\n' "$ended"; return 1; }
	loop=$(losetup -f --show -r --sizelimit "$ended" "$disk" 2>&1) || { old_end_unread=${loop:-losetup has failed}; return 1; }
	loop=/dev/${loop##*/dev/} # behind its warnings
	found=$(gi_of_disk "$1" "$loop" 2>&1)
	set -- $? "$1"
	case $1$found in 0* | 1 | 255 | *'No valid meta data found'*) ;; *) old_end_unread=${found:-drbdmeta has failed} ;; esac
	losetup -d "$loop"
	metadata_of "$2" "$disk"
	return "$1"
}

drbd_has() { # HOLDER: it is a DRBD device, or below one: said, and into $taker
	case $1 in drbd*) taker=$1; printf 'drbd %s\n' "$1"; return ;; esac
	for upper in "/sys/class/block/$1"/holders/*; do
		case ${upper##*/} in
		'*') return 1 ;;
		drbd*)
			taker=${upper##*/} called=''
			[ -r "/sys/class/block/$1/dm/name" ] && read -r called <"/sys/class/block/$1/dm/name"
			printf 'drbd %s /dev/%s\n' "$taker" "${called:+mapper/}${called:-$1}"
			return ;;
		esac
		drbd_has "${upper##*/}" && return
	done
	return 1
}

look_mark() { # NAME HELD DRBD: a run of ours wrote down that somebody had the disk while DRBD had it not
	mark=$TOUCHED_DIR/$1
	[ -e "$mark" ] || return 0
	by=''
	read -r by <"$mark"
	case $2$by in
	no* | *"used by"* | *kept*) ;;
	*) had_before "$3" "$mark" && { [ -z "${tidy:-}" ] || rm -f "$mark"; return 0; } ;; # earlier versions took DRBD itself for somebody
	esac
	printf 'touched\n'
	case $by in *mount:*) printf 'mounted behind\n' ;; kept*) printf 'let go\n' ;; esac
}

forget_use() { # NAME[/VOLUME]: whatever used the disk while DRBD had it not no longer matters
	kept_as "$1"
	[ ! -e "$DISKS_DIR/$kept" ] || { rm "$DISKS_DIR/$kept" && sync $DISKS_DIR; } || return
	[ ! -e "$TOUCHED_DIR/$kept" ] || { rm "$TOUCHED_DIR/$kept" && sync $TOUCHED_DIR; }
}

had_before() { # DRBD FILE: this device has had its disk since before the file was written, by the kernel's log
	read -r uptime _ </proc/uptime
	now=$(date +%s) made=$(date -r "$2" +%s)
	made=$((${uptime%.*} - now + made))
	since=$({ dmesg | head -n 1; dmesg | grep "$1: disk( Diskless -> Attaching"; } | tail -n 1)
	since=${since#[} since=${since%%.*}
	[ $made -gt 0 ] && [ "${since##* }" -lt $made ] 2>/dev/null
}

ours() { # HOLDER RESOURCE: a read-only device through which we save the blocks (splitbrain/save.sh): nothing can be written through it
	[ -r "/sys/class/block/$1/dm/name" ] && read -r volume <"/sys/class/block/$1/dm/name" || return
	case $volume in "orchestrate-save-$2" | "orchestrate-save-$2+"*) ;; *) return 1 ;; esac # each volume has one
	[ -r "/sys/class/block/$1/ro" ] && read -r ro <"/sys/class/block/$1/ro" && [ "$ro" = 1 ]
}

metadata_of() { # MINOR DISK: into $where and $index, as drbdmeta wants them. $metas: of each minor whose metadata is elsewhere, " MINOR=DEVICE,INDEX "
	where=$2 index=internal
	case ${metas:-} in *" $1="*) where=${metas##*" $1="} where=${where%% *} index=${where##*,} where=${where%,*} ;; esac
}

gi_of_disk() { # MINOR DISK [NODE-ID]: "-": a minor would load the module, and so does drbdadm, which also exits 1 for a resource that no file defines
	metadata_of "$@"
	case $generation$old in
	9*) drbdmeta - v09 "$where" "$index" get-gi --node-id "${3:-${peer_id:-0}}" ;;
	*yes) drbdmeta "$1" v08 "$where" "$index" get-gi ;; # 8.3 knows no "-", and loads nothing
	*) drbdmeta - v08 "$where" "$index" get-gi ;;
	esac
}

look_users() { # MINOR: what stands on the DRBD device, and its mounts: it cannot become Secondary meanwhile
	for user in "/sys/class/block/drbd$1"/holders/*; do
		[ -e "$user" ] || continue
		called=''
		[ -r "$user/dm/name" ] && read -r called <"$user/dm/name"
		printf 'user %s\n' "${user##*/}${called:+ ($called)}"
	done
	mounted_on "drbd$1" user
	for user in /sys/block/loop*/loop/backing_file; do # a loop device is no holder
		[ -r "$user" ] && read -r called <"$user" && [ "$called" = "/dev/drbd$1" ] || continue
		user=${user#/sys/block/}
		mounted_on "${user%%/*}" user
	done
}

mounted_on() { # NAME user|holder: mounts of this device, and of what stands on it
	numbers=' '
	numbers_of "$1"
	[ "$numbers" = ' ' ] || mounts_of "$2"
}

mounts_of() { # user|holder: mounts of the devices in $numbers
	while read -r _ _ on _ where rest; do
		kind=${rest#*- } from=${rest#*- * }
		case $numbers in *" $on "* | *" ${from%% *} "*) printf '%s mount:%s\n' "$1" "$where" ;; *) continue ;; esac
		case $1${kind%% *} in usergfs2 | userocfs2 | holder*) ;; *) printf 'one node %s on %s\n' "${kind%% *}" "$where" ;; esac
	done </proc/self/mountinfo
}

numbers_of() { # NAME: as mountinfo numbers this device and what stands on it, into $numbers: the list may be long, and is read once
	number_of_device "$1"
	for upper in "/sys/class/block/$1"/holders/*; do
		[ -e "$upper" ] && numbers_of "${upper##*/}"
	done
}

number_of_device() { # NAME: this device alone. Its names, too: btrfs has a number of its own in mountinfo
	[ -r "/sys/class/block/$1/dev" ] && read -r number <"/sys/class/block/$1/dev" && numbers="$numbers$number /dev/$1 "
	[ -r "/sys/class/block/$1/dm/name" ] && read -r number <"/sys/class/block/$1/dm/name" && numbers="$numbers/dev/mapper/$number "
	return 0
}

look_contents() { # DISK ZEROS SYS [head]: what a device holds; head: but for its end, where the metadata is
	blkid -p -o export "$1" 2>/dev/null | while IFS= read -r line; do
		case $line in PART_ENTRY_*|TYPE=drbd) ;; *) printf '%s\n' "$line" ;; esac # that it is a partition says nothing of it
	done
	sectors=0
	read -r sectors <"$3/size" && [ "$sectors" -gt 0 ] || { printf 'zeros not readable\n'; return; }
	if [ "$2" = 1 ]; then
		cmp -s -n $((sectors * 512)) "$1" /dev/zero
		case $? in 0) printf 'zeros all\n' ;; 1) printf 'zeros not\n' ;; *) printf 'zeros not readable\n' ;; esac
		return
	fi
	samples_of "$sectors" "${4:-}"
	for at in $samples; do
		cmp -s -n $size -i "$at:0" "$1" /dev/zero
		case $? in 0) ;; 1) printf 'zeros not at %s\n' "$at"; return ;; *) printf 'zeros not readable\n'; return ;; esac
	done
	printf 'zeros sampled\n'
}

samples_of() { # SECTORS [head]: a blank disk has $size bytes of zeros at each of $samples: its start, its end, a third and two thirds
	size=4194304 mebi=$(($1 / 2048))
	[ $(($1 * 512)) -gt $size ] || size=$(($1 * 512))
	tail=$(($1 * 512 - size))
	if [ "${2:-}" = head ]; then tail=0; [ $size = 4194304 ] || size=4096; fi
	samples="0 $tail $((mebi / 12 * 4194304)) $((mebi / 6 * 4194304))"
}

zeros_below_metadata() { # DISK MINOR: does all that DRBD would replicate read as zeros
	read -r sectors <"/sys/class/block/drbd$2/size" || return
	cmp -s -n $((sectors * 512)) "$1" /dev/zero && printf 'zeros all\n'
}
