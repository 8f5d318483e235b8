# Steps that make something larger or blank, and the metadata for a disk that has data.
# Needs: drbd/look.sh drbd/look_disk.sh drbd/look_room.sh drbd/steps.sh node/lease.sh subjects/disk/grow.sh subjects/disk/sizes.sh
wipe_disk() { # NAME MINOR DISK KIB: wipefs opens the disk exclusively, so it also refuses one that swap or ZFS uses
	local seen
	kept_as "$1"
	seen=$(look_disk "$3" "$2" - no "$kept")
	case $seen in
	*"holder "*) ;;
	*"sectors $(($4 * 2))"*"metadata missing"* | *"sectors $(($4 * 2 + 1))"*"metadata missing"*)
		# old metadata may lie behind its end, and come back when it is enlarged
		record_disk "$kept" "$3" wiped && wipefs -a -q "$3" && zero_samples "$3"
		return ;;
	esac
	printf 'not what was looked at: %s\n' "$seen"
	return 76
}

zero_samples() { # DISK
	local sectors at
	resolve "$1"
	read -r sectors <"$sys/size" || return
	samples_of "$sectors"
	for at in $samples; do zero_sectors "$1" $((at / 512)) $((size / 512)) || return; done
}
zero_sectors() { dd if=/dev/zero of="$1" bs=512 seek="$2" count="$3" conv=notrunc,fsync status=none; } # DISK FIRST COUNT

# NAME MINOR DISK KIB, for both: the free space of a volume group has old bytes, and may have old signatures.
enlarge_blank_disk() { blank "$3" "$2" "$1" && enlarge_disk "$@" && zero_samples "$3"; }
enlarge_data_disk() {
	local old_end sectors added
	resolve "$3"
	read -r old_end <"$sys/size" && enlarge_disk "$@" && read -r sectors <"$sys/size" || return
	added=$((sectors - old_end))
	[ $added -le 8192 ] || added=8192
	[ $added = 0 ] || zero_sectors "$3" $((sectors - added)) $added
}

enlarge_disk() { # NAME MINOR DISK KIB
	local sectors
	resolve "$3"
	read -r sectors <"$sys/size" || return
	[ $((sectors / 2)) -lt "$4" ] || return 0
	note_end_of_disk "$2" "$3" "$sectors" && enlarge_logical_volume "$3" "$4"
}

# MINOR DISK SECTORS: the metadata stays at the old end until DRBD resizes. After a power cut in between, DRBD finds it only through this
# file. drbdadm does not sync it, and does not renew it on the peer of a node that resizes.
note_end_of_disk() {
	local last_end
	blockdev --flushbufs "$2" || return # DRBD writes past the cache
	case $(blkid -p -o export "$2" 2>/dev/null) in *TYPE=drbd*) ;; *) return 0 ;; esac
	last_end=/var/lib/drbd/drbd-minor-$1.lkbd
	mkdir -p /var/lib/drbd && printf '%s\t%s\n' $(($3 * 512)) "$2" >"$last_end.new" && sync "$last_end.new" &&
		mv "$last_end.new" "$last_end" && sync /var/lib/drbd
}

resize() { # NAME MINOR DISK: drbdadm also ends with 0 if the device keeps its size
	local second=yes own_disk='' peer_disk='' was sectors=''
	is_whole "$1" "$2" || return
	case $seen in *ro:Primary/Primary*|*role:Primary*role:Primary*) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
	read -r was <"/sys/class/block/drbd$2/size" && $adm resize "$1" || return
	for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do # 8.4 first asks the peer for the size of its disk
		read -r sectors <"/sys/class/block/drbd$2/size"
		[ "$sectors" = "$was" ] || return 0
		sleep 0.5
	done
	printf 'drbd%s still has %s KiB. The kernel log says why\n' "$2" $((was / 2))
	return 1
}

grow_file_system() { # MINOR DEVICE
	mount_of "$2" || { printf '%s is not mounted any more\n' "$2"; return 76; }
	case $top_kind in
	ext[234]) resize2fs "$2" ;;
	xfs) xfs_growfs -d "$top_place" ;;
	btrfs) btrfs filesystem resize max "$top_place" ;;
	*) printf '%s is %s now\n' "$2" "$top_kind"; return 76 ;;
	esac && rm -f "/run/orchestrate.size.files.$1"
}

add_metadata() { # NAME MINOR DISK DATA KIB: DATA: what `data_on_disk` said. drbdmeta checks the size of a file system, too
	local seen sectors
	kept_as "$1"
	seen=$(look_disk "$3" "$2" - no "$kept"; data_on_disk "$3")
	resolve "$3"
	read -r sectors <"$sys/size" || return
	case $((sectors / 2)):$seen in
	*"holder "*) ;;
	"$5:"*"metadata missing"*"$4")
		case $4 in
		*LVM2_member*) with_lvm_on "$3" adm_with --force create-md "$1" ;; # drbdmeta asks pvs for the size
		*) adm_with --force create-md "$1" ;;
		esac
		return ;;
	esac
	printf 'not what was looked at: %s\n' "$seen"
	return 76
}

with_data() { # KIB FUNCTION ARGS...: a first copy from a disk whose data ends there. The function reads $data_kib
	local data_kib="$1"; shift
	"$@"
}

holds_data() { # MINOR: DRBD has made the device as small as the smaller disk
	local sectors=''
	read -r sectors <"/sys/class/block/drbd$1/size" && [ $((sectors / 2)) -ge "$data_kib" ] && return
	printf 'drbd%s has %s KiB, and the data has %s KiB\n' "$1" $((sectors / 2)) "$data_kib"
	return 1
}
