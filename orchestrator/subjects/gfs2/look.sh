# The volume group, the logical volume and the GFS2 of a shared file system. After `say_locks`, which sets $stopped.
# Needs: drbd/look_disk.sh layers/look.sh node/look.sh
look_volume() { # NAME VG LV MOUNT MINOR DISK
	active=no mounted=no mounted_as=''
	while read -r what where type given _; do
		[ "$where" != "$4" ] || { mounted_as="$type $what $given" mounted=yes; break; } # each previous version has a later line
	done </proc/mounts
	[ $mounted = yes ] || was_mounted "$4" || look_mount_point "$4" "$4"
	say volume "$1"
	[ $mounted = no ] || printf 'mounted %s\n' "$mounted_as"
	name_in_device_mapper "$2" "$3"
	for dm in /sys/block/dm-*; do # each previous version adds some, so this loop starts no process
		[ -r "$dm/dm/name" ] && read -r line <"$dm/dm/name" && [ "$line" = "$dm_name" ] || continue
		active=yes
		printf 'sectors '; first "$dm/size"
		for below in "$dm"/slaves/*; do [ -e "$below" ] && printf 'active on %s\n' "${below##*/}"; done
	done
	if [ $mounted = yes ]; then # what is mounted need not be read, and must not be where its locks are stopped
		[ ! -r $SEALED_FILE ] || while read -r where line; do [ "$where" != "$4" ] || printf 'sealed %s\n' "$line"; done <$SEALED_FILE
		[ ! -s /run/orchestrate-gfs2-cache/recovery-seconds ] || { printf 'lock-recovery '; first /run/orchestrate-gfs2-cache/recovery-seconds; }
		[ $stopped = yes ] || is_suspended "$5" || filled "$4"
		return 0
	fi
	device=/dev/drbd$5
	if is_suspended "$5"; then printf 'suspended\n'; return; fi
	if ! is_primary "$5"; then
		[ $active = no ] || return 0
		resolve "$6"
		printf 'primary no\n'; label "$disk"
		return
	fi
	printf 'primary yes\n'
	if [ $active = yes ]; then
		signature "/dev/$2/$3"
		first_mib "/dev/$2/$3"
		return
	fi
	label $device
	[ "$held" = lvm ] || return
	rows pv
	rows lv
}

was_mounted() { # MOUNT: its first mount has left a line in fstab
	[ -r /etc/fstab ] && while read -r what where type _; do
		case "$what $where $type" in "#"*) ;; *" $1 gfs2") return 0 ;; esac
	done </etc/fstab
	return 1
}

# VG MINOR DISK: after `look_volume`. A disk that was seen in the group is not read again while the file system is mounted, because a
# supervisor looks every few seconds, and a device may be frozen.
look_further_disk() {
	say further "$2"
	member=/run/orchestrate.group.$2
	if [ "$mounted" = yes ] && [ -s "$member" ]; then printf 'group '; first "$member"; return; fi
	[ ! -e "$member" ] || rm -f "$member"
	! is_suspended "$2" || return 0
	if ! is_primary "$2"; then resolve "$3"; label "$disk"; return; fi
	printf 'primary yes\n'
	label "/dev/drbd$2"
	[ "$held" = lvm ] || return 0
	group=$(group_of "$2")
	printf 'group %s\n' "$group"
	[ "$group" != "$1" ] || { printf '%s\n' "$group" >"$member"; } 2>/dev/null
}

group_of() { # MINOR
	pv_rows | while IFS='| ' read -r physical its_group _; do [ "$physical" != "/dev/drbd$1" ] || printf '%s' "$its_group"; done
}

rows() { # pv|lv: what LVM's tool says, and how it ended: one that was cut short has not said that something is not there
	said=$("${1}_rows"); code=$?
	printf '%s\n' "$said" | while read -r line; do printf '%s %s\n' "$1" "$line"; done
	printf '%s-code %s\n' "$1" $code
}

pv_rows() { timeout -k 1 5 pvs --nolocking --noheadings --separator '|' -o pv_name,vg_name,vg_lock_type 2>&1; } # locks: none may be there
lv_rows() { timeout -k 1 5 lvs --nolocking --noheadings --separator '|' -o vg_name,lv_name 2>&1; }

filled() { aside stat -f -c 'blocks %b %S %a' "$1"; } # MOUNT: its blocks, their size, and how many are free

aside() { # COMMAND...: what it says of a mounted file system. It may take a lock, as where another node has just grown it: nobody waits for that
	asides=$((${asides:-0} + 1)) # a late answer must not count for the next question
	counted=/run/orchestrate.$$.$asides.blocks
	[ ! -e $counted.done ] || rm -f $counted.done
	("$@" >$counted 2>&1 </dev/null; : >$counted.done) >/dev/null 2>&1 </dev/null &
	for pause in 0.02 0.08 0.1 0.1 0.1 0.1 0.1 0.1 0.1 0.1 0.1; do
		[ ! -e $counted.done ] || { copy $counted; rm -f $counted $counted.done; return; }
		sleep $pause
	done
}

name_in_device_mapper() { # VG LV, into $dm_name: it doubles their dashes
	dm_name='' unread=$1/$2
	while [ "$unread" != "${unread#*-}" ]; do dm_name=$dm_name${unread%%-*}-- unread=${unread#*-}; done
	dm_name=$dm_name$unread
	dm_name=${dm_name%/*}-${dm_name#*/}
}

# DEVICE: what its head says, into $held too: bare (a physical volume without a group), lvm, blank, data, or unread: it did not answer
# in time, or not at all.
label() {
	held=data
	sign=$(timeout -k 1 5 dd if="$1" bs=8 skip=64 count=1 2>/dev/null) || held=unread
	if [ "$sign" = LABELONE ]; then # LVM's tools hide a shared group when its locks are not there
		held=bare
		{ timeout -k 1 5 dd if="$1" bs=1048576 count=1 2>/dev/null || printf 'seqno = '; } | grep -q 'seqno = ' && held=lvm # unread: never bare
	fi
	if [ $held = data ]; then
		timeout -k 1 5 cmp -s -n 1048576 "$1" /dev/zero
		case $? in 0) held=blank ;; 1) ;; *) held=unread ;; esac
	fi
	printf 'held %s\n' $held
	[ $held = data ] && signature "$1"
}

uses_devicesfile() { # then LVM sees what is listed there, and ignores every filter (lvmdevices(8))
	[ -r /etc/lvm/devices/system.devices ] && ! grep -qs '^[[:space:]]*use_devicesfile = 0' /etc/lvm/lvmlocal.conf || return
	case $(timeout -k 1 5 lvmconfig --typeconfig full devices/use_devicesfile 2>/dev/null) in *=0) return 1 ;; esac
}
