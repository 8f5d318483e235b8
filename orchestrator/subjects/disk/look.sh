# The disks of a node, and the volume group below DRBD. Reads only.
# Needs: node/look.sh
CACHE_TAG=orchestrate-cache # of the disk that has the cache
UNFINISHED=orchestrate-unfinished # the tag of a volume group whose volume is still to be made

why_disk_is_used() { # DISK: prints nothing for an unused one
	[ -b "$1" ] || { echo 'does not exist'; return; }
	[ "$(blockdev --getro "$1" 2>&1)" = 0 ] || { echo 'cannot be written'; return; }
	signatures=$(wipefs --noheadings -O TYPE "$1" 2>&1) || { printf 'cannot be read: %s\n' "${signatures##*: }"; return; }
	[ -z "$signatures" ] || { echo 'has data:' "$(printf '%s\n' "$signatures" | sort -u | xargs)"; return; }
	[ "$(lsblk -nro NAME,MOUNTPOINT "$1" | wc -w)" = 1 ] || { echo 'is in use'; return; }
	programs=$(programs_that_keep_open "$(readlink -f "$1")")
	[ -z "$programs" ] || printf 'is in use by %s\n' "$programs"
}

programs_that_keep_open() { # DEVICE: blkid, pvs and smartd open each disk for a moment, which is no use of it
	[ -n "$(programs_with_open "$1")" ] || return 0
	sleep 2 # a scan has gone on to the next disk by then
	programs_with_open "$1"
}

programs_with_open() { # DEVICE: as a virtual machine or a loop device has it. udev and multipathd open every disk
	{
		find /proc/[0-9]*/fd -maxdepth 1 -lname "$1" | while IFS=/ read -r _ _ pid _; do cat "/proc/$pid/comm"; done
		grep -lxF "$1" /sys/block/loop*/loop/backing_file | cut -d/ -f4
	} 2>/dev/null | grep -vE 'udev|^multipathd$' | sort -u | paste -sd ' '
}

describe_disk() { # DISK: its make, and whether it is blank. A closed encrypted disk or a raw archive has no signature
	lsblk -dnP -o MODEL,TRAN,RM,ROTA "$1"
	resolve "$1"
	look_contents "$disk" 0 "$sys"
}

group_on_disk() { local_lvm pvs --devices "$1" --noheadings -o vg_name,vg_tags 2>/dev/null | head -n 1 | xargs; } # DISK: its name and its tags
is_unfinished() { [ "$(group_on_disk "$1")" = "$2 $UNFINISHED" ]; } # DISK GROUP
kib_of_device() { echo $(($(blockdev --getsz "$1" 2>/dev/null || echo 0) / 2)); }

whole_disks() { # of each: DEVICE BYTES SECTOR
	lsblk -bnrpo NAME,TYPE,SIZE,LOG-SEC | sort -u | while read -r device type rest; do
		case $type:${device##*/} in *:zram* | *:ram* | *:drbd* | *:nbd*) ;; disk:* | raid*:* | mpath:*) printf '%s %s\n' "$device" "$rest" ;; esac
	done
}

# On a node of a GFS2, LVM would ask lvmlockd, which may not run yet. No other node sees these disks, and DRBD may be frozen.
local_lvm() { "$@" --config 'global{use_lvmlockd=0} devices{filter=["r|^/dev/drbd|"]}'; } # COMMAND...

list_versions() { ! have lvs || lvs --nolocking --noheadings -o lv_name 2>/dev/null | grep _version_2 || :; }

list_groups() { ! have vgs || vgs --noheadings -o vg_name; }

report_of_lvm() { LC_ALL=C local_lvm "$@" --reportformat json --nosuffix --units k 2>/dev/null; } # COMMAND...

look_group() { # GROUP VOLUME DISK...
	local group="$1" volume="/dev/$1/$2" path member
	shift 2
	say members; report_of_lvm pvs -o pv_name,pv_size,pv_free,pv_tags --select "vg_name=$group"
	say volumes; report_of_lvm lvs --all -o lv_name,segtype,lv_size,pool_lv,lv_metadata_size,chunk_size,devices --select "vg_name=$group"
	say sector; blockdev --getss "$volume" 2>/dev/null
	say memory; sed -n 's/^MemTotal: *\([0-9]*\).*/\1/p' /proc/meminfo
	for path; do
		say disk "$path"
		printf 'kib %s\nsector %s\n' "$(kib_of_device "$path")" "$(blockdev --getss "$path" 2>/dev/null)"
		member=$(local_lvm pvs --noheadings -o pv_name --select "vg_name=$group" "$path" 2>/dev/null | xargs)
		if [ -n "$member" ]; then printf 'member %s\n' "$member"; else printf 'used %s\n' "$(why_disk_is_used "$path")"; fi
	done
}

list_unused_disks() { # of each: KIB, and a name that outlasts a boot if it has one
	whole_disks | while read -r device bytes _; do
		[ -z "$(why_disk_is_used "$device")" ] || continue
		stable=$(udevadm info -r -q symlink "$device" 2>/dev/null | tr ' ' '\n' | grep -m 1 /by-id/)
		printf '%s %s\n' $((bytes / 1024)) "${stable:-$device}"
	done
}
