# Compares a disk that is in doubt with the other node's disk. It writes to no disk below DRBD.
# The superblock of a mounted file system changes all the time, so the first sample is only its type and UUID.
read_samples() { # DISK KIB: into $sums the checksums of its head, and of 32 pieces of 64 KiB that are spread evenly over KIB
	local piece=0 signature
	sums=''
	blockdev --flushbufs "$1" || return # DRBD writes past the cache
	signature=$(blkid -p -n nodrbd -o export "$1" 2>/dev/null | grep -E '^(PT)?(TYPE|UUID)=')
	if [ -z "$signature" ]; then add_piece "$1" 0; else add_sum "$1" "$(printf '%s\n' "$signature" | sha256sum)"; fi || return
	while [ $piece -lt 32 ]; do
		# shellcheck disable=SC2017 # dividing first keeps the product within 64 bits
		add_piece "$1" $(($2 / 64 * (2 * piece + 1) / 64)) || return
		piece=$((piece + 1))
	done
}

add_piece() { # DISK NUMBER
	add_sum "$1" "$({ { dd if="$1" bs=65536 skip="$2" count=1 iflag=direct 2>/dev/null || echo unread >&3; } | sha256sum; } 3>&1)"
}

add_sum() { # DISK SAID: to $sums
	case $2 in '' | *unread*) printf 'a sample of %s could not be read\n' "$1"; return 1 ;; esac
	sums="$sums ${2%% *}"
}

take_samples() { # NAME MINOR DISK KIB: the next looks bring them to the other node
	local sums at
	kept_as "$1"
	read -r at _ </proc/uptime
	read_samples "$3" "$4" && mkdir -p "$RUN" && printf '%s %s%s\n' "${at%.*}" "$4" "$sums" >"$SAMPLES_FILE.$kept"
}

compare_samples() { # NAME MINOR DISK ATTACHED SAMPLES: SAMPLES is KIB SUM..., of the other node. The result goes on record
	local sums result=differs
	kept_as "$1"
	read_samples "$3" "${5%% *}" || return
	[ "${5%% *}$sums" != "$5" ] || if [ "$4" = yes ]; then result=known; else result=equal; fi
	record_disk "$kept" "$3" $result
}
