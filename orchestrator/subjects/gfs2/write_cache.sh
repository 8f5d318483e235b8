# GFS2 flushes a disk's cache without waiting for a file's data (log_write_header in fs/gfs2/log.c), and not at all if no
# metadata has changed (gfs2_fsync in fs/gfs2/file.c). So only a disk that writes through keeps what was confirmed.

each_caching_disk() { # FOLDER FUNCTION: calls it with the folder of each disk with a write cache below this folder of /sys/class/block
	local below mode is_disk=yes
	for below in "$1"/slaves/*; do
		[ -e "$below" ] || continue
		is_disk=''
		each_caching_disk "$below" "$2"
	done
	[ -n "$is_disk" ] || return 0
	[ ! -e "$1/partition" ] || set -- "$(readlink -f "$1/..")" "$2"
	[ -r "$1/queue/write_cache" ] && read -r mode <"$1/queue/write_cache" && [ "$mode" = 'write back' ] || return 0
	is_nvme_with_cache_off "$1" || "$2" "$1"
}

# For NVMe, `queue/write_cache` only says that there is a cache. Feature 6, "Volatile Write Cache", is its switch.
# It belongs to the controller, so it is set for all namespaces.
is_nvme() { case ${1##*/} in nvme*) command -v nvme >/dev/null ;; *) false ;; esac; } # FOLDER
is_nvme_with_cache_off() { # FOLDER
	is_nvme "$1" && nvme get-feature "/dev/${1##*/}" --feature-id=6 2>/dev/null | grep -Eq 'value: ?(0x)?0+$'
}

each_caching_disk_of() { # DEVICE FUNCTION
	local device
	[ -e "$1" ] || return 0
	device=$(readlink -f "$1") && each_caching_disk "/sys/class/block/${device##*/}" "$2"
}

name_disk() { printf '%s\n' "${1##*/}"; } # FOLDER

# FOLDER: SATA, SAS and virtio have such a switch. Linux then asks the disk again, so `queue/write_cache` shows a refusal.
turn_cache_off() {
	local switch
	! is_nvme "$1" || nvme set-feature "/dev/${1##*/}" --feature-id=6 --namespace-id=0xffffffff --value=0 >&2
	# A disk of User-Mode Linux has no switch but this one. For any other disk, this would only keep flushes from its cache
	case ${1##*/} in ubd*) echo 'write through' >"$1/queue/write_cache" ;; esac
	for switch in "$1"/device/scsi_disk/*/cache_type "$1/cache_type"; do
		[ ! -e "$switch" ] || echo 'write through' >"$switch"
	done
}

list_caching_disks() { each_caching_disk_of "$1" name_disk; } # DEVICE

turn_caches_off() { # DEVICE: prints the disks that keep their cache
	each_caching_disk_of "$1" turn_cache_off
	list_caching_disks "$1"
}
