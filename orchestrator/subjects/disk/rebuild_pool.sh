# Makes a failed thin pool again, as it was but empty. The caller sets $layout_tag, $mounts_dir and $whole.
# While the pool is missing, its disks have the tag $layout_tag=VOLUME=POOL=VOLUME-KIB=POOL-KIB=METADATA-KIB=CHUNK-KIB=TIME.
# Needs: subjects/disk/thin_pool.sh
describe_group() { # GROUP: a row for each segment of each volume
	with_lvm lvs --all --reportformat json -o lv_name,segtype,pool_lv,lv_tags,lv_active_locally,lv_health_status,vg_missing_pv_count "$1"
}

layout_tags() { # GROUP
	local tags
	tags=$(with_lvm pvs --noheadings -o pv_tags --select "vg_name=$1") || return
	printf '%s\n' "$tags" | tr -s ', ' '\n' | sed -n "/^$layout_tag=/p" | sort -u
}

forget_layout() { # GROUP
	local tags tag
	tags=$(layout_tags "$1") || return
	for tag in $tags; do with_lvm pvchange -qq --deltag "$tag" "@$tag" || return; done
}

note_layout() { # GROUP VOLUME POOL
	local volume_kib pool_sizes parts disks disk tag
	volume_kib=$(kib_of "$1/$2" lv_size) && pool_sizes=$(kib_of "$1/$3" lv_size,lv_metadata_size,chunk_size) || return
	parts=$(with_lvm lvs --all --noheadings -o lv_name,devices "$1") || return
	disks=$(printf '%s\n' "$parts" | grep -F -e "[$3_tdata] " -e "[$3_tmeta] " -e '_pmspare] ' | grep -o '/dev/[^(]*' | sort -u)
	tag=$layout_tag=$2=$3=$volume_kib=$pool_sizes=$(date +%s)
	forget_layout "$1" || return
	for disk in $disks; do with_lvm pvchange -qq --addtag "$tag" "$disk" || return; done
}

kib_of() { # GROUP/VOLUME FIELDS: with "=" between them
	local said
	said=$(with_lvm lvs --noheadings --nosuffix --units k --separator = -o "$2" "$1") || return
	printf '%s\n' "$said" | sed 's/\.00//g; s/ //g'
}

pool_works() { # GROUP VOLUME POOL
	[ -e "/dev/$1/$2" ] || return 1
	case $(with_lvm lvs --noheadings -o lv_health_status "$1/$3") in *failed* | *metadata_read_only*) return 1 ;; esac
}

unmount_versions() { # a pool that fails while it runs still has them. Until this shell ends, the guard mounts none
	local folder view
	exec 6>>"$changing_lock_file" && flock 6 || return
	for folder in "$mounts_dir/$whole"/*/@GMT-* "$mounts_dir"/*/@GMT-*; do
		case $folder in *'*') continue ;; esac
		umount --lazy --quiet "$folder"
		rmdir "$folder" || return
	done
	for view in /dev/mapper/orchestrate-version-*; do [ ! -e "$view" ] || dmsetup remove --retry "$view" || return; done
}

rebuild_pool() { # GROUP VOLUME [POOL]: without POOL, an earlier try has removed the old one
	local tag volume pool volume_kib pool_kib metadata_kib chunk_kib since
	! pool_works "$@" || { printf 'the pool of %s works\n' "$1/$2" >&2; return 1; }
	[ $# -lt 3 ] || { unmount_versions && note_layout "$@"; } || return
	tag=$(layout_tags "$1") || return
	IFS='=' read -r _ volume pool volume_kib pool_kib metadata_kib chunk_kib since <<-END
		$tag
	END
	[ "$volume" = "$2" ] || { printf 'the disks of %s do not say what its pool was like\n' "$1" >&2; return 1; }
	# If lvcreate was interrupted, the spare for the metadata can still be an ordinary volume.
	since=$(date -d "@$since" '+%F %T %z') &&
		with_lvm lvremove -qq -ff --select "lv_name=$pool || (lv_name=~^lvol[0-9]+\$ && lv_size=${metadata_kib}k && lv_time>='$since')" "$1" &&
		with_lvm lvcreate -qq -y --type thin-pool -L "${pool_kib}k" --poolmetadatasize "${metadata_kib}k" --chunksize "${chunk_kib}k" \
			--zero y --discards nopassdown -n "$pool" "$1" "@$tag" &&
		with_lvm lvcreate -qq -y --type thin -V "${volume_kib}k" --thinpool "$pool" -n "$2" "$1" &&
		forget_layout "$1" && : >"$changed_file"
}
