# Making, starting, growing and stopping a shared file system, from LVM's lock daemon to the mount.
# Needs: drbd/look_disk.sh layers/act.sh layers/look.sh layers/mount_point.sh node/lease.sh node/look.sh subjects/cluster/act.sh subjects/gfs2/look.sh subjects/gfs2/write_cache.sh subjects/setup/act.sh
lvm_reads() { # FILE: alone, as LVM's only configuration; in a shell of its own
	export LVM_SYSTEM_DIR="/run/orchestrate.lvm.$$"
	mkdir -p $LVM_SYSTEM_DIR && cp "$1" $LVM_SYSTEM_DIR/lvm.conf || return
	asked lvm dumpconfig --validate || case $said in
	*'"devices/use_devicesfile" unknown'*) # before 2.03.12 there is no such file, and each command would complain
		sed 's/use_devicesfile = /# &/' $LVM_SYSTEM_DIR/lvm.conf >"$1"
		cp "$1" $LVM_SYSTEM_DIR/lvm.conf
		asked lvm dumpconfig --validate ;;
	*) false ;;
	esac
	set -- $?
	rm -rf $LVM_SYSTEM_DIR
	[ "$1" = 0 ] || printf '%s\n' "$said"
	return "$1"
}
start_lvmlockd() { refuse_stops yes && service start lvmlockd && await 10 test -S /run/lvm/lvmlockd.socket; }
stop_lvmlockd() { stop_lock_unit lvmlockd; }

create_vg() { # VG MINOR: only over nothing
	at_primary "$2" || return
	label "/dev/drbd$2" >/dev/null
	[ "$held" = blank ] || [ "$held" = bare ] || { # bare: an earlier one was cut short
		printf '/dev/drbd%s is no longer blank: %s\n' "$2" "$(label "/dev/drbd$2")"; return 76; }
	vgcreate --shared -y "$1" "/dev/drbd$2"
}

add_disks() { # VG MINOR...: only over nothing
	local extends="$1" added; shift
	for added; do
		at_primary "$added" || return
		label "/dev/drbd$added" >/dev/null
		case $held in
		blank | bare) vgextend -y "$extends" "/dev/drbd$added" || return ;;
		*) [ "$(group_of "$added")" = "$extends" ] || { printf '/dev/drbd%s is no longer blank\n' "$added"; return 76; } ;;
		esac
	done
}

start_lockspace() { at_primary "$2" && vgchange --lock-start "$1" && await 20 test -d "/sys/kernel/dlm/lvm_$1"; } # VG MINOR

# LVM-COMMAND...: the kernel lists a lockspace before lvmlockd has finished its start. Until then LVM refuses, and changes nothing.
once_locks_started() {
	await 40 is_past_lock_start "$@" >/dev/null
	[ -z "$lvm_said" ] || printf '%s\n' "$lvm_said"
	return "$lvm_code"
}
is_past_lock_start() { # into $lvm_said and $lvm_code
	lvm_said=$("$@" 2>&1)
	lvm_code=$?
	case $lvm_code$lvm_said in [1-9]*'lock start in progress'*) return 1 ;; esac
}

stop_lockspace() { vgchange --lock-stop "$1"; } # VG

create_lv() { # VG LV SIZE MINOR
	local how
	at_primary "$4" || return
	case $3 in *%*) how=-l ;; *) how=-L ;; esac
	once_locks_started lvcreate -an -Wn -Zn $how "$3" -n "$2" "$1"
}

start_active() { at_primary "$3" && once_locks_started lvchange -asy "$1/$2"; } # VG LV MINOR
stop_active() { lvchange -an "$1/$2"; } # VG LV

make_gfs2() { # VG LV CLUSTER:NAME JOURNALS MIB MINOR; -K: discarding the whole device takes longest, and it is blank
	local seen groups sectors
	at_primary "$6" || return
	seen=$(blkid -p -o export "/dev/$1/$2" 2>&1; first_mib "/dev/$1/$2")
	[ "$seen" = blank ] || { printf '/dev/%s/%s is no longer blank: %s\n' "$1" "$2" "$seen"; return 76; }
	resolve "/dev/$1/$2"
	groups='' # mkfs writes the head of each resource group, and each costs an update of DRBD's activity log: from 1 TiB on, the fewest
	if [ -r "$sys/size" ] && read -r sectors <"$sys/size" && [ "$sectors" -ge 2147483648 ]; then groups=-r2048; fi
	mkfs.gfs2 -q -O -K $groups -p lock_dlm -t "$3" -j "$4" -J "$5" "/dev/$1/$2"
}

# VG LV MOUNT OPTIONS MINOR NODES MIB CACHES: a GFS2 that was not made here may have fewer journals than nodes that mount it. Only who has
# it mounted can add some: the first one does, and who finds none free tries again meanwhile.
start_mount() {
	local there
	forget_prepared "$3"
	at_primary "$5" && mkdir -p "$3" && in_fstab "$1" "$2" "$3" "$4" || return
	! have chattr || seal "$3" # after an umount by hand, smbd would confirm writes onto the root disk
	[ "$8" != off ] || turn_caches_off "/dev/$1/$2" >/dev/null # of write_cache.sh. `up` names a disk that refuses
	there=$(journals "/dev/$1/$2")
	if [ "$there" -ge "$6" ] || [ "$there" -eq 0 ]; then # 0: it cannot be counted; mount says what is wrong
		mount_gfs2 "$@"
		return
	fi
	await 100 mount_gfs2 "$@" || {
		printf 'it has %s journals for %s nodes; where it is mounted: gfs2_jadd -j %s -J %s %s\n' "$there" "$6" $(($6 - there)) "$7" "$3"
		return 1
	}
	there=$(journals "/dev/$1/$2") # another node may have added them
	[ "$there" -ge "$6" ] || while_writing "/dev/$1/$2" 100 gfs2_jadd -j $(($6 - there)) -J "$7" "$3"
}

mount_gfs2() { while_writing "/dev/$1/$2" 50 mount -t gfs2 -o "$4" "/dev/$1/$2" "$3"; }

journals() { gfs2_edit -p journals "$1" 2>/dev/null | grep -c '^journal[0-9]'; } # DEVICE: read from the disk, without a lock

stop_mount() { # MOUNT: a node has it open while it empties its caches. If that lasts, `unmount` names the program
	[ ! -e /run/orchestrate-gfs2-cache/busy ] || await 30 test ! -e /run/orchestrate-gfs2-cache/busy >/dev/null
	unmount "$1" "$(device_at "$1")"
}

# VG LV SIZE BYTES MINOR: -L is the whole size, and never a smaller one. lvextend takes a shared lock as it is; the other nodes'
# kernels keep the old size until a refresh (seen: LVM 2.03.16), so who comes second only reads the new one.
start_extended() {
	local there code
	at_primary "$5" || return
	there=$(lvs --noheadings --nosuffix --units b -o lv_size "$1/$2") || return
	if [ "$((there))" -lt "$4" ]; then
		lvextend -L "$3" "$1/$2" || { code=$?; no_room "$1" "$there"; return $code; }
	fi
	lvchange --refresh "$1/$2"
}

no_room() { # VG BYTES
	local room
	room=$(vgs --noheadings --nosuffix --units b -o vg_free "$1") || return
	printf 'group %s has room for %s MiB in all: write that or less as `size`\n' "$1" $((($2 + room) / 1048576))
}

start_grown() { at_primary "$2" && while_writing "$(device_at "$1")" 250 gfs2_grow "$1"; } # MOUNT MINOR

in_fstab() { # VG LV MOUNT OPTIONS: for people and tools that look there; noauto: only orchestrate mounts it
	local uuid
	# The weekly fstrim would send each small hole, and each one takes a chunk of a thin pool.
	! grep -qs " $3 gfs2 noauto,_netdev," /etc/fstab || { sed -i "\| $3 gfs2 |s/noauto,/&X-fstrim.notrim,/" /etc/fstab && sync /etc/fstab; }
	grep -q "^[^#]*[[:space:]]$3[[:space:]]" /etc/fstab 2>/dev/null && return
	uuid=$(blkid -p -o value -s UUID "/dev/$1/$2") || return
	rm -f /etc/fstab.new
	[ ! -e /etc/fstab ] || cp -p /etc/fstab /etc/fstab.new || return
	{ # a last line without its end is legal, and would take ours in
		[ -z "$(tail -c 1 /etc/fstab.new 2>/dev/null)" ] || echo
		printf 'UUID=%s %s gfs2 noauto,X-fstrim.notrim,_netdev,%s 0 0\n' "$uuid" "$3" "$4"
	} >>/etc/fstab.new &&
		sync /etc/fstab.new && mv /etc/fstab.new /etc/fstab && sync /etc
}
