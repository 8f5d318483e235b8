# Takes a version, and gives a thick volume a pool. The caller sets $notes, and a variable for each file of places.py.
# Needs: node/lease.sh subjects/snapshots/freeze.sh
export LVM_SUPPRESS_FD_WARNINGS=1 LC_ALL=C

with_lvm() { # COMMAND ARGUMENT...: if it is killed, the guard finds the note, and resumes what LVM had suspended
	local settings
	[ -r "$lvm_settings_file" ] && read -r settings <"$lvm_settings_file" || { echo 'its guard has not started yet' >&2; return 1; }
	{ flock 7 && echo busy >&7 && "$@" --config "$settings" && : >"$lvm_lock_file"; } 7>>"$lvm_lock_file"
}

begin() { # MOUNT...: says the node's time, and "USED-BYTES MOUNT" for each one that is mounted
	local where
	mkdir -p "$notes" && date +%s || return
	for where; do ! mountpoint -q "$where" || printf '%s %s\n' "$(df -B1 --output=used "$where" | tail -n 1)" "$where"; done
}

# DEVICE USED-BYTES [trimmed]: says how much more than after the last trim the volume takes of its pool beyond its files.
freed_bytes() {
	local status sectors least=0 beyond
	status=$(dmsetup status --noflush "$1") || return
	sectors=${status#* thin } && beyond=$((${sectors%% *} * 512 - $2))
	[ ! -r "$trimmed_file" ] || read -r least <"$trimmed_file"
	if [ -n "${3:-}" ] || [ "$beyond" -lt "$least" ]; then least=$beyond && echo "$least" >"$trimmed_file"; fi
	echo $((beyond - least))
}
end() { thaw >/dev/null; rm -rf "$notes"; }

# DRBD fills the ends of each range with zeros, which takes room. So only ranges of many chunks are worth it.
# Room becomes free when the journal has its deletion.
trim() { local where; for where; do sync -f "$where" && fstrim --minimum 4M "$where" || return; done; } # MOUNT...

wait_for_lvm() { # VOLUME: before the freeze, so that clients do not wait for the locks of the guard, or for those of LVM
	local settings
	[ -r "$lvm_settings_file" ] && read -r settings <"$lvm_settings_file" || { echo 'its guard has not started yet' >&2; return 1; }
	flock -w 60 "$changing_lock_file" true # may fail, because a guard that only mounts versions is not in the way
	flock -w 30 "$lvm_lock_file" true && timeout -k 1 45 lvs --noheadings -o lv_name "${1%/*}" --config "$settings" >/dev/null && return 0
	echo 'LVM is busy, or cannot read the volume group' >&2
	return 1
}

snapshot() { : >"$taking_file" && with_lvm lvcreate -qq --autobackup n --snapshot --permission r --name "${2#*/}" "$1"; } # VOLUME UNFINISHED
give_up_snapshot() { rm -f "$taking_file" && : >"$changed_file"; } # the guard removes it

finish() { # UNFINISHED SNAPSHOT TIME FOLDER: returns when the guard has mounted it
	local tries=0 where
	with_lvm lvrename -qq "$1" "$2" && : >"$changed_file" || return
	mkdir -p "${last_file%/*}" && printf '%s\n' "$3" >"${last_file%/*}/.version" && mv "${last_file%/*}/.version" "$last_file" || return
	while [ $tries -lt 400 ]; do
		while read -r _ where _; do [ "$where" != "$4" ] || return 0; done </proc/mounts
		tries=$((tries + 1))
		sleep 0.3
	done
	echo 'its guard has not mounted the version within two minutes' >&2
	return 1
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
