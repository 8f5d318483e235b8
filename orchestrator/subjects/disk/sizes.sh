# What LVM knows about the size of a disk. Reads only.
look_volume_below() { # DISK: its group, its name, the group's free bytes and its pool; nothing if it is no logical volume
	timeout -k 1 10 lvs --noheadings --nosuffix --units b --separator '|' -o vg_name,lv_name,vg_free,pool_lv "$1" 2>/dev/null |
		while read -r line; do printf 'below %s\n' "$line"; look_pool "${line%%|*}" "${line##*|}"; done
}

look_pool() { # GROUP POOL: POOL is empty for a thick volume
	[ -z "$2" ] || printf 'pool %s\n' "$(timeout -k 1 10 lvs --noheadings --nosuffix --units b -o lv_size "$1/$2" 2>/dev/null)"
}

lvm_data_kib() { # DISK: the size in its label, which includes metadata at the end, or the end of its last extent if that lies further
	local labelled
	[ "$(dd if="$1" bs=8 skip=64 count=1 2>/dev/null)" = LABELONE ] && labelled=$(od -An -t u8 --endian=little -j 576 -N 8 "$1") || return 0
	with_lvm_on "$1" timeout -k 1 10 pvs --nolocking --noheadings --nosuffix --units b -o pv_size,pe_start,pv_pe_count "$1" 2>/dev/null | {
		read -r used start extents || exit 0
		[ "$extents" = 0 ] || used=$((used + start))
		[ "$used" -ge $((labelled)) ] || used=$((labelled))
		printf '%s' $(((used + 1023) / 1024))
	}
}

with_lvm_on() { # DISK COMMAND...: LVM sees this disk alone. By its own settings it skips logical volumes, and what a filter hides
	local lvm_folder
	lvm_folder=/run/orchestrate.lvm.$$
	mkdir -p $lvm_folder && printf 'devices { scan_lvs = 1 hints = "none" global_filter = [ "a|^%s$|", "r|.*|" ] }\n' \
		"$(readlink -f "$1")" >$lvm_folder/lvm.conf || return
	shift
	(export LVM_SYSTEM_DIR="$lvm_folder"; "$@")
	set -- $?
	rm -rf $lvm_folder
	return "$1"
}

physical_volume_kib() { # DEVICE: up to the end of its last extent
	timeout -k 1 10 pvs --nolocking --noheadings --nosuffix --units b -o pv_size,pe_start,vg_extent_size "$1" 2>/dev/null | {
		# it can grow only by whole extents, so one more counts as used
		read -r used start extent && printf '%s' $(((used + start + extent) / 1024))
	}
}
