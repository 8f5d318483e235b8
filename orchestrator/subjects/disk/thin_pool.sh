# The thin pool below DRBD. The caller sets a variable for each file of versions/places.py.
export LVM_SUPPRESS_FD_WARNINGS=1 LC_ALL=C

with_lvm() { # COMMAND ARGUMENT...: if it is killed, the guard finds the note, and resumes what LVM had suspended
	local settings
	[ -r "$lvm_settings_file" ] && read -r settings <"$lvm_settings_file" || { echo 'its guard has not started yet' >&2; return 1; }
	{ flock 7 && echo busy >&7 && "$@" --config "$settings" && : >"$lvm_lock_file"; } 7>>"$lvm_lock_file"
}

wait_for_lvm() { # VOLUME: before the freeze, so that clients do not wait for the locks of the guard, or for those of LVM
	local settings
	[ -r "$lvm_settings_file" ] && read -r settings <"$lvm_settings_file" || { echo 'its guard has not started yet' >&2; return 1; }
	flock -w 60 "$changing_lock_file" true # may fail, because a guard that only mounts versions is not in the way
	flock -w 30 "$lvm_lock_file" true && timeout -k 1 45 lvs --noheadings -o lv_name "${1%/*}" --config "$settings" >/dev/null && return 0
	echo 'LVM is busy, or cannot read the volume group' >&2
	return 1
}

take_thin_snapshot() { with_lvm lvcreate -qq --autobackup n --snapshot --permission r --name "${2#*/}" "$1"; } # VOLUME SNAPSHOT
rename_volume() { with_lvm lvrename -qq "$1" "$2"; } # OLD NEW

describe_volume() { # GROUP/VOLUME
	command -v lvs >/dev/null || return 0
	lvm version 2>/dev/null
	! command -v thin_check >/dev/null || echo 'has thin_check'
	lvs --noheadings --nosuffix --units k --separator '|' -o lv_full_name,lv_size,vg_free,pool_lv "${1%/*}"
}

is_open() { case $(lvs --noheadings -o lv_device_open "$1") in *open*) ;; *) return 1 ;; esac; } # VOLUME

make_thin() { # VOLUME CHUNK-KIB METADATA-KIB: DRBD would keep the old limits for discards, so nothing may have the volume open
	local tries=0
	while is_open "$1"; do # udev and the supervisors read it for a moment after DRBD has let it go
		[ $tries -lt 30 ] || { printf '%s is still in use:\n%s\n' "$1" "$(lsblk -n -o NAME,MOUNTPOINT "/dev/$1")" >&2; return 1; }
		tries=$((tries + 1))
		sleep 1
	done
	lvconvert -qq -y --type thin --zero y --chunksize "$2k" --poolmetadatasize "$3k" "$1"
}

extend_pool() { # VOLUME KIB
	local pool
	pool=$(lvs --noheadings -o pool_lv "$1") && lvextend -qq -L "$2k" "${1%/*}/${pool##* }" || return
	[ ! -d "${changed_file%/*}" ] || : >"$changed_file"
}
