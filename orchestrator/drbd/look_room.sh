# Sizes below and above a DRBD device, as far as cluster.toml has a `size` or `data_on`.
# $sized has " MINOR=KIB,NEW,VOLUME " for each such device. KIB: the wished size of its disk, or 0. NEW: yes with `data_on`.
# VOLUME: the logical volume above it that a service mounts, or "-".
# Needs: drbd/look_disk.sh node/look.sh subjects/disk/sizes.sh
look_room() { # NAME MINOR DISK: at the end of `look_resource`, whose variables it reads
	case ${sized:-} in *" $2="*) ;; *) return 0 ;; esac
	wish=${sized##*" $2="} wish=${wish%% *}
	mounts_from=${wish##*,} new_pair=no
	say room "$1"
	[ -b "$3" ] && read -r sectors <"$sys/size" || return 0
	case $wish in *,yes,*) case ${gi:-${found:-}} in 000000000000000[45]:*) new_pair=yes ;; ????????????????:*) ;; *) new_pair=yes ;; esac ;; esac
	[ "$new_pair" = no ] || data_on_disk "$3"
	[ "$new_pair$attached" != yesno ] && [ $((sectors / 2)) -ge "${wish%%,*}" ] || look_volume_below "$3"
	# Without its peer a Primary may be frozen, and whoever reads its device then hangs.
	[ "$linked" = yes ] && [ "${wish%%,*}$mounts_from" != 0- ] && read -r sectors <"/sys/class/block/drbd$2/size" || return 0
	look_above "$2" "$sectors" "$mounts_from"
}

# MINOR: the smallest write of each file system that is mounted from it. $mixed has " MINOR " for each device with `accept_mixed_sectors`.
look_blocks() {
	case $linked${mixed:-} in yes*" $1 "*) ;; *) return 0 ;; esac
	numbers=' ' in_use='' in_use_key=''
	numbers_of "drbd$1"
	for one in $numbers; do ! mount_of "$one" || in_use="$in_use $one" in_use_key=$in_use_key$one; done
	# shellcheck disable=SC2086 # names of devices
	[ -z "$in_use" ] || printf 'block-bytes%s\n' "$(remembered "blocks.$1" "$in_use_key" block_bytes_of $in_use)"
}

block_bytes_of() { # DEVICE...: blkid gives the sector of an XFS, which is smaller than its block
	for one; do
		bytes=$(timeout -k 1 10 blkid -p -o value -s BLOCK_SIZE "$one")
		[ -n "$bytes" ] || { mount_of "$one" && bytes=$(timeout -k 1 10 stat -f -c %S "$top_place"); }
		printf ':%s' "$bytes"
	done 2>/dev/null
}

data_on_disk() { # DISK: "data KIND KIB" of the file system on it. Without KIB it is not known where that ends
	data_kind=$(blkid -p -n nodrbd -o export "$1" 2>/dev/null | while read -r line; do
		case $line in TYPE=*) printf '%s' "${line#*=}" ;; esac
	done)
	case $data_kind in
	LVM2_member) printf 'data %s %s\n' "$data_kind" "$(lvm_data_kib "$1")" ;;
	?*) printf 'data %s %s\n' "$data_kind" "$(file_system_kib "$data_kind" "$1" "$1")" ;;
	esac
}

look_above() { # MINOR SECTORS VOLUME: what stands on the device
	top=/dev/drbd$1 top_sectors=$2 has_volumes=no
	for above in /sys/block/dm-*/slaves/"drbd$1"; do
		[ -e "$above" ] || continue
		has_volumes=yes above=${above%/slaves/*}
		read -r called <"$above/dm/name" && [ "/dev/mapper/$called" = "$3" ] && read -r top_sectors <"$above/size" || continue
		top=$3
		printf 'volume %s\n' $((top_sectors / 2))
	done
	[ "$has_volumes" = no ] || printf 'physical %s\n' "$(remembered "group.$1" "$2" physical_volume_kib "/dev/drbd$1")"
	! mount_of "$top" ||
		printf 'mounted %s %s\n' "$top_kind" "$(remembered "files.$1" "$top_sectors" file_system_kib "$top_kind" "$top" "$top_place")"
}

mount_of() { # DEVICE: into $top_place and $top_kind its first mount that can be written to
	while read -r what top_place top_kind how _; do
		case "$what $how" in "$1 rw"*) return 0 ;; esac
	done </proc/mounts
	return 1
}

# KIND.MINOR SECTORS COMMAND...: what the command said in these five minutes, while this very device had this size. A supervisor looks every
# few seconds, and should not start LVM or read the disk each time. A step that grows something removes the file.
remembered() {
	read -r memo_at _ </proc/uptime
	memo_disk=/sys/class/block/drbd${1#*.}/diskseq memo_seq=''
	[ ! -r "$memo_disk" ] || read -r memo_seq <"$memo_disk"
	memo=/run/orchestrate.size.$1 memo_for=$2:$memo_seq:$((${memo_at%.*} / 300))
	shift 2
	if [ -r "$memo" ] && read -r memo_was memo_said <"$memo" && [ "$memo_was" = "$memo_for" ]; then printf '%s' "$memo_said"; return; fi
	memo_said=$("$@")
	printf '%s' "$memo_said"
	[ -z "$memo_said" ] || { printf '%s %s\n' "$memo_for" "$memo_said" >"$memo"; } 2>/dev/null
}

file_system_kib() { # KIND DEVICE PLACE: nothing for a kind that is not known here, or if its tool is missing
	case $1 in
	ext[234]) LC_ALL=C timeout -k 1 10 dumpe2fs -h "$2" ;;
	xfs) LC_ALL=C timeout -k 1 10 xfs_info "$3" ;;
	btrfs) timeout -k 1 10 btrfs inspect-internal dump-super "$2" ;;
	esac 2>/dev/null | {
		blocks='' block_bytes=''
		while read -r word_1 word_2 word_3 word_4 _; do
			case "$word_1 $word_2" in
			"Block count:") blocks=$word_3 ;;
			"Block size:") block_bytes=$word_3 ;;
			"data =") case $word_3 in bsize=*) block_bytes=${word_3#*=} blocks=${word_4#*=} blocks=${blocks%,} ;; esac ;;
			"dev_item.total_bytes "*) blocks=$word_2 block_bytes=1 ;;
			esac
		done
		[ -z "$blocks" ] || [ -z "$block_bytes" ] || printf '%s' $((blocks * block_bytes / 1024))
	}
}
