# Takes a version. The caller sets $notes, and a variable for each file of places.py.
# Needs: node/lease.sh subjects/disk/thin_pool.sh subjects/snapshots/freeze.sh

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

snapshot() { : >"$taking_file" && take_thin_snapshot "$1" "$2"; } # VOLUME UNFINISHED
give_up_snapshot() { rm -f "$taking_file" && : >"$changed_file"; } # the guard removes it

finish() { # UNFINISHED SNAPSHOT TIME FOLDER: returns when the guard has mounted it
	local tries=0 where
	rename_volume "$1" "$2" && : >"$changed_file" || return
	mkdir -p "${last_file%/*}" && printf '%s\n' "$3" >"${last_file%/*}/.version" && mv "${last_file%/*}/.version" "$last_file" || return
	while [ $tries -lt 400 ]; do
		while read -r _ where _; do [ "$where" != "$4" ] || return 0; done </proc/mounts
		tries=$((tries + 1))
		sleep 0.3
	done
	echo 'its guard has not mounted the version within two minutes' >&2
	return 1
}
