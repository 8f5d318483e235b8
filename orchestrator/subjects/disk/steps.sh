# Changes the volume group below DRBD. Each function can be called again after an interruption.
# Needs: subjects/disk/look.sh

require_unused() { # DISK
	local used
	used=$(why_disk_is_used "$1")
	[ -z "$used" ] || { printf '%s %s\n' "$1" "$used" >&2; return 76; }
}

make_volume() { # DISKS GROUP NAME KIB [POOL-KIB METADATA-KIB CHUNK-KIB]: the volume gets its name only when it is blank
	local disks="$1" group="$2" volume="$3" path
	for path in $disks; do is_unfinished "$path" "$group" || require_unused "$path" || return; done
	for path in $disks; do
		is_unfinished "$path" "$group" && continue
		if [ "$(local_lvm vgs --noheadings -o vg_tags "$group" 2>/dev/null | xargs)" = "$UNFINISHED" ]; then
			local_lvm vgextend -q "$group" "$path"
		else
			local_lvm vgcreate -q --addtag "$UNFINISHED" "$group" "$path"
		fi || return
	done
	# An earlier try may have ended just before the tag was removed. The volume may have got files since then.
	if ! local_lvm lvs "$group/$volume" >/dev/null 2>&1; then
		shift
		local_lvm lvchange -q -ay "$group/$volume-new" 2>/dev/null || create_volume "$@" || return
		wipefs -a -q "/dev/$group/$volume-new" || return
		zero_samples "/dev/$group/$volume-new" && time_flushes "/dev/$group/$volume-new" || return
		local_lvm lvrename -q "$group" "$volume-new" "$volume" || return
	fi
	local_lvm vgchange -q --deltag "$UNFINISHED" "$group"
}

# A disk may ignore a flush that follows no write. The first run gives a thin volume its chunk, which costs further flushes.
time_flushes() { # BLANK-VOLUME: dd prints the time
	zero_sectors "$1" 0 256 && LC_ALL=C dd if=/dev/zero of="$1" bs=4096 count=32 oflag=dsync conv=notrunc 2>&1
}

# A pool zeroes its new chunks, or the two copies would differ where nothing was written.
create_volume() { # GROUP NAME KIB [POOL-KIB METADATA-KIB CHUNK-KIB]
	local group="$1" volume="$2" volume_kib="$3" pool_kib="${4:-}" metadata_kib="${5:-}" chunk_kib="${6:-}"
	[ -n "$pool_kib" ] || { local_lvm lvcreate -q -y -L "${volume_kib}k" -n "$volume-new" "$group"; return; }
	local_lvm lvremove -q -y "$group" || return # the half of a pool that an earlier try has left
	local_lvm lvcreate -q -y --type thin-pool -L "${pool_kib}k" --poolmetadatasize "${metadata_kib}k" --chunksize "${chunk_kib}k" \
		--zero y --discards nopassdown -n "${volume}_pool" "$group" || return
	local_lvm lvcreate -q -y --type thin -V "${volume_kib}k" --thinpool "${volume}_pool" -n "$volume-new" "$group"
}

is_member() { case "$(group_on_disk "$2") " in "$1 "*) ;; *) return 1 ;; esac; } # GROUP DISK
field_of() { local_lvm lvs --all --noheadings -o "$2" "$1" 2>/dev/null | xargs; } # GROUP/VOLUME FIELD
pool_of() { printf '%s/%s\n' "$1" "$(field_of "$1/$2" pool_lv)"; } # GROUP VOLUME
tell_guard() { [ ! -d "${changed_file%/*}" ] || : >"$changed_file"; }

add_disks_to_group() { # GROUP VOLUME DISK...
	local group="$1" path
	shift 2
	for path; do is_member "$group" "$path" || { require_unused "$path" && local_lvm vgextend -q "$group" "$path"; } || return; done
}

grow_pool() { # GROUP VOLUME DATA-KIB METADATA-KIB: the metadata comes first, because it has to describe the new chunks
	local pool
	pool=$(pool_of "$1" "$2")
	[ "$(kib_of_device "/dev/mapper/$(mapper_name "$pool")_tmeta")" -ge "$4" ] || local_lvm lvextend -q --poolmetadatasize "$4k" "$pool" || return
	local_lvm lvextend -q -L "$3k" "$pool" && tell_guard
}

mapper_name() { printf '%s\n' "$1" | sed 's/-/--/g; s|/|-|'; } # GROUP/VOLUME
disks_below() { field_of "$1" devices | tr ', ' '\n' | sed 's/(.*//' | sort -u; } # GROUP/VOLUME

finish_moves() { # GROUP: of an interrupted job. The part stays where it was until it has been copied whole
	[ -z "$(local_lvm lvs --all --noheadings -o lv_name --select "vg_name=$1 && lv_name=~pvmove")" ] || local_lvm pvmove -q -i 1
}

# The pool's metadata moves onto the fast disk, too, because a flush that follows a write to a new chunk commits it.
# With LVM's own choice of block size, the volume would get larger sectors than the file system above it was made for.
add_cache() { # GROUP VOLUME DISK KIB SECTOR-BYTES
	local group="$1" fast_disk="$3" kib="$4" sector_bytes="$5" pool path
	pool=$(pool_of "$1" "$2")
	add_disks_to_group "$1" "$2" "$fast_disk" && local_lvm pvchange -q --addtag "$CACHE_TAG" "$fast_disk" || return
	allow_allocation y "$fast_disk" && finish_moves "$group" || return
	for path in $(disks_below "${pool}_tmeta"); do
		[ "$path" -ef "$fast_disk" ] || local_lvm pvmove -q -i 1 -n "${pool#*/}_tmeta" "$path" "$fast_disk" || return
	done
	remove_unused_cache "$group" && local_lvm lvcreate -q -y -L "${kib}k" -n "$CACHE_TAG" "$group" "$fast_disk" || return
	allow_allocation n "$fast_disk" && local_lvm lvchange -q -an "$group/$CACHE_TAG" || return
	local_lvm lvconvert -q -y --type writecache --cachevol "$CACHE_TAG" --cachesettings "block_size=$sector_bytes" "$pool"
}

allow_allocation() { # y|n DISK: with n, no `lvextend` of the owner's puts data there
	local is=n
	[ -z "$(local_lvm pvs --noheadings -o pv_allocatable "$2" | xargs)" ] || is=y
	[ $is = "$1" ] || local_lvm pvchange -q --allocatable "$1" "$2"
}

remove_unused_cache() { [ "$(field_of "$1/$CACHE_TAG" segtype)" != linear ] || local_lvm lvremove -q -y "$1/$CACHE_TAG"; } # GROUP

remove_cache() { # GROUP VOLUME DISK: LVM writes the cache back first, and refuses if it cannot
	local group="$1" fast_disk="$3" pool
	pool=$(pool_of "$1" "$2")
	[ "$(field_of "${pool}_tdata" segtype)" != writecache ] || local_lvm lvconvert -q -y --splitcache "${pool}_tdata" || return
	remove_unused_cache "$group" && finish_moves "$group" || return
	[ "$(local_lvm pvs --noheadings -o pv_pe_alloc_count "$fast_disk" | xargs)" = 0 ] || local_lvm pvmove -q -i 1 "$fast_disk" || return
	take_out_disk "$group" "$fast_disk"
}

take_out_disk() { local_lvm vgreduce -q "$1" "$2" && local_lvm pvremove -q "$2"; } # GROUP DISK

# What is left is an empty group with its tag, in which `make_volume` goes on.
empty_group() { # GROUP: erases all its volumes
	local path
	local_lvm vgreduce -q --removemissing --force "$1" && local_lvm lvremove -q -ff -y "$1" || return
	for path in $(local_lvm pvs --noheadings -o pv_name --select "vg_name=$1 && pv_tags={$CACHE_TAG}"); do
		take_out_disk "$1" "$path" || return
	done
	local_lvm vgchange -q --addtag "$UNFINISHED" "$1"
}
