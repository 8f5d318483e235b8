# Times flushed writes on a mounted file system, and reads the kernel's counters.
# Needs: subjects/disk/look.sh
export LC_ALL=C

real_disks() { # FOLDER: of a block device in /sys. Only a whole disk counts its flushes
	local below
	if [ -e "$1/partition" ]; then real_disks "${1%/*}"; return; fi
	for below in "$1"/slaves/*; do
		if [ -e "$below" ]; then real_disks "$(readlink -f "$below")"; else printf 'disk %s %s\n' "${1##*/}" "$(cat "$1/stat")"; fi
	done
}

counters() { # PEER PORT DISK...
	local peer="$1" port="$2" disk; shift 2
	for disk; do [ ! -b "$disk" ] || { disk=$(readlink -f "$disk") && real_disks "$(readlink -f "/sys/class/block/${disk##*/}")"; }; done
	ss -tin dst "[$peer]" "( sport = :$port or dport = :$port )" 2>&1
	head -n 1 /proc/stat
}

describe_mount() { # MOUNT PEER. A firewall may drop the pings
	ping -q -n -c 5 -i 0.2 -w 3 "$2" 2>&1
	printf 'options %s\n' "$(findmnt -n -o OPTIONS --mountpoint "$1")"
	stat -f -c 'free %a %S' "$1"
}

# The file loses its name at once, so nothing stays, whatever becomes of this shell. A client could replace the name by a link.
write_flushed() { # MOUNT NAME BYTES COUNT SECONDS
	local said
	mountpoint -q "$1" || { printf 'nothing is mounted on %s\n' "$1" >&2; return 1; }
	umask 077
	set -C
	exec 3>"$1/$2" && rm "$1/$2" && [ -f /proc/self/fd/3 ] || return
	said=$(timeout --foreground -s INT "$5" dd if=/dev/zero of=/proc/self/fd/3 bs="$3" count="$4" oflag=dsync conv=notrunc 2>&1)
	case $? in 0 | 124) printf '%s\n' "$said" ;; *) printf '%s\n' "$said" >&2; return 1 ;; esac
}

rewrite_flushed() { # DISK COUNT: writes the first blocks of an unused disk back as they are
	local used
	used=$(why_disk_is_used "$1")
	[ -z "$used" ] || { printf '%s %s\n' "$1" "$used" >&2; return 1; }
	dd if="$1" of="$1" bs=4096 count="$2" iflag=direct oflag=direct,dsync conv=notrunc,nocreat 2>&1
}
