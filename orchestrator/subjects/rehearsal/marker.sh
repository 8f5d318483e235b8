# The marker: one block in a service's file system, which is written only while both disks have the same one.
# A BLOCK is named by its first sector.
sum_block() { # DISK BLOCK, into $sum: its checksum, past the page cache, which does not see DRBD's writes
	sum=$(dd if="$1" bs=4096 skip=$((${2:-0} * 512)) count=1 iflag=direct,skip_bytes 2>/dev/null | cksum)
	[ "${sum#* }" = 4096 ] && sum=${sum% *}
}
read_block() { sum_block "$@" && printf '%s\n' "$sum"; } # DISK BLOCK

umask 022 # pg_basebackup fails at a file that it cannot read
write_marker() { dd if=/dev/urandom of=marker bs=4096 count=1 oflag=direct,nofollow conv=notrunc,fdatasync 2>/dev/null; }

# FOLDER DISK BLOCK SUM: on the node that serves. SUM is that of this block on the standby. Prints "same", "differs",
# "at BLOCK" if the marker is elsewhere, or nothing if it has no fixed place on this disk, as with LVM or btrfs above DRBD.
compare_marker() {
	# shellcheck disable=SC3067 # dash, bash and BusyBox have -O
	[ ! -L "$1" ] && cd "$1" && [ -O . ] && [ ! -L marker ] || return 0
	[ -s marker ] || write_marker || return 0
	sum_block marker 0 || return 0
	wanted=$sum
	if ! sum_block "$2" "$3" || [ "$sum" != "$wanted" ]; then
		block=$(LC_ALL=C filefrag -e -b512 marker | awk -F '[ .:]+' '$2 == "0" { print $5; exit }')
		[ "$(read_block "$2" "$block")" != "$wanted" ] || printf 'at %s\n' "$block"
	elif [ "$4" = "$wanted" ]; then
		printf 'same\n'
		write_marker
	else
		printf 'differs\n'
	fi
	return 0
}
