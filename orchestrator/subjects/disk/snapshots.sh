# Snapshots below DRBD that last for one job. The caller sets $tag, by which they are known.
snapshots() { lvs --noheadings -o "$1" "@$tag"; } # FIELDS

describe() { # DISK: group, volume, its bytes, the group's free bytes, type and pool of each segment; nothing if it is no logical volume
	local number
	command -v lvs >/dev/null && number=$(stat -L -c '%t %T' "$1") || return 0
	lvs --noheadings --nosuffix --units b -o vg_name,lv_name,lv_size,vg_free,segtype,pool_lv \
		-S "lv_kernel_major=$((0x${number% *})) && lv_kernel_minor=$((0x${number#* }))"
}

pool_device() { # GROUP/POOL: its name for device mapper
	local path
	path=$(lvs --noheadings -o lv_dm_path "$1") && path=${path##*/} || return
	printf '%s\n' "${path%% *}"
}

# GROUP/POOL: its bytes, and how full its data and its metadata are
pool_use() { lvs --noheadings --nosuffix --units b -o lv_size,data_percent,metadata_percent "$1"; }

take_snapshots() { # [GROUP/VOLUME NAME BYTES]...: BYTES is "thin" for a snapshot in the volume's pool
	local kind
	while [ $# -ge 3 ]; do
		if [ "$3" = thin ]; then kind='--setactivationskip=n --activate=n'; else kind=--size=${3}b; fi
		# shellcheck disable=SC2086 # one or two options
		lvcreate -qq --autobackup n --snapshot --permission r --addtag "$tag" --name "$2" $kind "$1" || return
		shift 3
	done
}

activate_thin_snapshots() { lvchange -qq --activate y -S "lv_tags={$tag} && segtype=thin"; } # a thick one is always active

use_of_snapshots() { # attributes and percentage of each; for a thin one, the percentage of its pool
	local found
	found=$(snapshots lv_attr,data_percent,vg_name,pool_lv) || return
	printf '%s\n' "$found" | while read -r attributes used group pool; do
		[ -z "$pool" ] || used=$(lvs --noheadings -o data_percent "$group/$pool" </dev/null)
		printf '%s %s\n' "$attributes" "$used"
	done
}

remove_snapshots() {
	local left volume
	command -v lvs >/dev/null || return 0
	left=$(snapshots lv_full_name) || return
	for volume in $left; do lvremove -qq -f "$volume" || return; done
}
