# The kernel's counters of block devices. Those for discards exist since Linux 4.18.
count_sectors() { # DEVICE...: all that they have read, written and discarded, into $moved_sectors
	moved_sectors=0
	for counted; do
		[ ! -L "$counted" ] || counted=$(readlink -f "$counted")
		counted=/sys/class/block/${counted##*/}/stat
		[ -r "$counted" ] && read -r _ _ was_read _ _ _ was_written _ _ _ _ _ _ was_discarded _ <"$counted" || continue
		was_discarded=${was_discarded:-0}
		moved_sectors=$((moved_sectors + was_read + was_written + was_discarded))
	done
}
