# Makes a volume or a group of LVM larger.
enlarge_logical_volume() { lvextend -L "$2k" "$1"; } # VOLUME KIB

grow_group() { # NAME MINOR DISK
	pvresize "/dev/drbd$2" && rm -f "/run/orchestrate.size.group.$2"
}

extend_volume() { # VG LV KIB
	local there room
	there=$(lvs --noheadings --nosuffix --units b -o lv_size "$1/$2") || return
	[ $((there / 1024)) -lt "$3" ] || return 0
	room=$(vgs --noheadings --nosuffix --units b -o vg_free "$1") || return
	lvextend -L "$3k" "$1/$2" && return
	printf 'group %s has room for %s MiB in all\n' "$1" $(((there + room) / 1048576))
	return 1
}
