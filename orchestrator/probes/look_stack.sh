# The layers above DRBD, in the same shell as look.sh. Nothing here may hang: /proc and /sys are read with builtins, tools
# run under `timeout`, and no file of a mounted GFS2 is ever touched (its locks may be waiting for a node to be fenced).
look_stack() { # SERVICES...: what runs, and what the cluster says of itself
	say packages
	for tool in $1; do
		case $tool in
		*/*) has_library "$tool" ;;
		*) have "$tool" ;;
		esac || printf 'missing %s\n' "$tool"
	done
	say services
	for service in $2; do running "$service" && printf 'running %s\n' "$service"; done
	has_older_conf && printf 'older corosync\n'
	if running dlm; then # it knows of quorum, too
		say dlm; members=$(timeout -k 1 2 dlm_tool status 2>&1); code=$?
		printf '%s\ncode %s\n' "$members" $code
	fi
	case ${members:-} in
	*quorate*) ;;
	*) if running corosync; then say quorum; timeout -k 1 2 corosync-quorumtool -s 2>&1; printf 'code %s\n' $?; fi ;;
	esac
	if running ctdb; then say ctdb; timeout -k 1 2 ctdb nodestatus 2>&1; printf 'code %s\n' $?; fi # `status` was seen to take 9 s
	if running smbd; then say sessions; sessions; smbd_listens || say smbd-deaf; fi
	case " $2 " in *" nfs-server "*) say nfs; [ ! -r /proc/fs/nfsd/threads ] || first /proc/fs/nfsd/threads ;; esac
	say_off
	say_fencing
	say_locks
	case $stopped$withdrawn${members:-gone} in
	*yes*gone|noyes*) say hung; dmesg | grep -E 'dlm user daemon left|about to withdraw' ;; # since when; the rest dlm_tool knows
	esac
	say authkey
	if [ -r /etc/corosync/authkey ]; then base64 -w 0 /etc/corosync/authkey; printf '\n'; fi
}

has_older_conf() { # corosync began before its file was written. One from the future, by a clock that was ahead, would always be newer
	[ -e /run/corosync.pid ] && [ /etc/corosync/corosync.conf -nt /run/corosync.pid ] && [ ! /etc/corosync/corosync.conf -nt /proc/self ]
}

has_library() { # PATH below the distribution's folder for libraries
	for place in /usr/lib/*-linux-*/ /usr/lib64/ /usr/lib/; do [ ! -e "$place$1" ] || return 0; done
	return 1
}

is_number() { case $1 in ''|*[!0-9]*) return 1 ;; esac; } # dash ends the whole look at an arithmetic expression without one

say_off() { # $members has "node ID M " for each that is one
	say off
	[ -r /etc/orchestrate/fence/nodes ] || return 0
	for file in /run/orchestrate/off.*; do # written when a node was fenced or acknowledged, in hundredths of a second since boot
		[ -r "$file" ] && read -r at <"$file" && is_number "$at" || continue
		while read -r id name _; do
			[ "$name" = "${file##*/off.}" ] || continue
			back=0 # when it became a member again: it was not off any more, and what it is now nobody has said
			case ${members:-} in *"node $id "?" add "*)
				joined=${members#*"node $id "? add }; joined=${joined%% *}
				is_number "$joined" || continue
				back=$(((joined + 1) * 100)) ;;
			esac
			case ${members:-} in *"node $id M "*) at=-1 ;; esac
			if [ "$at" -ge $back ]; then printf '%s\n' "$name"; elif [ -n "${tidy:-}" ]; then rm -f "$file"; fi
		done </etc/orchestrate/fence/nodes
	done
}

say_fencing() {
	say fencing
	for file in /run/orchestrate/asked.*; do # a node that has to be off before this one goes on, since when, and why it is not
		[ -r "$file" ] && read -r since who <"$file" && is_number "$since" || continue
		name=${file##*/asked.}
		if ! still_waits; then
			[ -z "${tidy:-}" ] || rm -f "$file" "/run/orchestrate/failed.$name"
			continue
		fi
		line='' # after `running`, which reads a line, too
		[ -r "/run/orchestrate/failed.$name" ] && read -r line <"/run/orchestrate/failed.$name"
		printf '%s %s %s\n' "$name" "$since" "$line"
	done
}

still_waits() { # $since, $who, $name: who asked that $name be off waits for that. A helper that was killed leaves its question behind
	at=${uptime:-0}
	[ "$since" -lt $((${at%.*} * 100)) ] || return 0 # asked while we look
	for one in ${apart:-}; do # resources without their peer
		case " $who " in *" DRBD $one "* | *" DRBD ") return 0 ;; esac
	done
	case " $who " in *" dlm "*) running dlm || return 1 ;; *) return 1 ;; esac
	[ -n "${members:-}" ] && [ -r /etc/orchestrate/fence/nodes ] || return 0 # the lock manager did not answer, or its number is not known
	while read -r id node _; do [ "$node" != "$name" ] || break; done </etc/orchestrate/fence/nodes
	case $members in *"
fence $id "*) return 0 ;; esac
	return 1
}

say_locks() {
	say kernel-locks
	spaces
	case ${members:-gone} in
	gone|*"
fence "*) ;; # nobody starts them again before somebody is off
	*) for _ in 1 2 3 4; do # whoever joins or leaves a lockspace stops it on all nodes for a moment: that is not how it is
		[ $stopped = yes ] || break
		sleep 0.2
		spaces
	done ;;
	esac
	printf '%s' "$spaces"
	withdrawn=no
	for table in /sys/fs/gfs2/*; do
		[ -r "$table/withdraw" ] || continue
		read -r line <"$table/withdraw" && [ "$line" != 0 ] && withdrawn=yes && printf 'withdrawn %s\n' "${table##*/}"
		read -r line <"$table/lock_module/block" && [ "$line" != 0 ] && printf 'blocked %s\n' "${table##*/}"
	done
	if [ $stopped = yes ]; then say lockspaces; timeout -k 1 2 dlm_tool ls 2>&1; fi # its words say what it waits for
}

spaces() { # into $spaces, a line for each lockspace of the kernel; $stopped: is one of them stopped
	spaces='' stopped=no
	for space in /sys/kernel/dlm/*; do
		[ -r "$space/recover_status" ] && read -r line <"$space/recover_status" || continue
		spaces="${spaces}space ${space##*/} $line
"
		case $line in [4-7c-f]?) ;; *) stopped=yes ;; esac # 0x40: DONE, in fs/dlm/dlm_internal.h
	done
}

running() { # UNIT, whatever it is called here; the original stack has another way
	names_of "$1"
	for each in $names; do ! unit_runs "$each" || return 0; done
	return 1
}

shares_below() { # MOUNT...: of what `testparm -s` prints the shares in these file systems, each with its modules: SHARE|MODULES
	share='' where='' modules='' every=''
	while IFS= read -r line; do
		case $line in
		'['*']') in_mounts "$@"; share=${line#?} where='' modules=$every; share=${share%?} ;;
		'	path = '*) where=${line#*= } ;;
		'	vfs objects = '*) modules=${line#*= }; [ "$share" != global ] || every=$modules ;;
		esac
	done
	in_mounts "$@"
}
in_mounts() {
	for mount; do
		case $where/ in "$mount"/*) printf '%s|%s\n' "$share" "$modules"; return ;; esac
	done
}

sessions() { # connections that are established to port 445 (hexadecimal 01BD): a count for IPv4, and one for IPv6
	grep -shc ': [0-9A-F]*:01BD [0-9A-F:]* 01 ' /proc/net/tcp /proc/net/tcp6
}

smbd_listens() { # a client is let in (0A: LISTEN). Other ports than 445 are not looked for
	! grep -sq ': [0-9A-F]*:01BD [0-9A-F:]* 0A ' /proc/net/tcp /proc/net/tcp6 || return 0
	case " $(timeout -k 1 5 testparm -s --parameter-name='smb ports' 2>/dev/null) " in '  ' | *' 445'[\ ,]* | *' tcp'[\ ,]*) return 1 ;; esac
}

look_files() { # PATH...: a shell reads a file byte by byte, and one tail reads them all; it heads each with "==> PATH <=="
	there=''
	for path; do
		if [ -r "$path" ]; then there="$there $path"; else say absent "$path"; fi
	done
	[ -z "$there" ] || { printf '\n'; tail -v -n +1 $there; }
	say devicesfile
	if uses_devicesfile; then copy /etc/lvm/devices/system.devices; fi
}

uses_devicesfile() { # then LVM sees what is listed there, and ignores every filter (lvmdevices(8))
	[ -r /etc/lvm/devices/system.devices ] && ! grep -qs '^[[:space:]]*use_devicesfile = 0' /etc/lvm/lvmlocal.conf || return
	case $(timeout -k 1 5 lvmconfig --typeconfig full devices/use_devicesfile 2>/dev/null) in *=0) return 1 ;; esac
}

look_volume() { # NAME VG LV MOUNT MINOR DISK SIZE: 0: nobody asks how large it is
	say volume "$1"
	active=no mounted=no
	while read -r what where type _; do
		[ "$where" = "$4" ] && printf 'mounted %s %s\n' "$type" "$what" && mounted=yes
	done </proc/mounts
	for dm in /sys/block/dm-*; do
		[ -r "$dm/dm/name" ] && read -r line <"$dm/dm/name" && [ "$line" = "$(mapped "$2")-$(mapped "$3")" ] || continue
		active=yes
		printf 'sectors '; first "$dm/size"
		for below in "$dm"/slaves/*; do [ -e "$below" ] && printf 'active on %s\n' "${below##*/}"; done
	done
	if [ $mounted = yes ]; then # what is mounted need not be read, and must not be where its locks are stopped
		[ "$7" = 0 ] || [ $stopped = yes ] || is_suspended "$5" || filled "$4"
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

rows() { # pv|lv: what LVM's tool says, and how it ended: one that was cut short has not said that something is not there
	said=$("${1}_rows"); code=$?
	printf '%s\n' "$said" | while read -r line; do printf '%s %s\n' "$1" "$line"; done
	printf '%s-code %s\n' "$1" $code
}

pv_rows() { timeout -k 1 5 pvs --nolocking --noheadings --separator '|' -o pv_name,vg_name,vg_lock_type 2>&1; } # locks: none may be there
lv_rows() { timeout -k 1 5 lvs --nolocking --noheadings --separator '|' -o vg_name,lv_name 2>&1; }

filled() { aside stat -f -c 'blocks %b %S' "$1"; } # MOUNT: its blocks and their size

aside() { # COMMAND...: what it says of a mounted file system. It may take a lock, as where another node has just grown it: nobody waits for that
	counted=/run/orchestrate.$$.blocks
	rm -f $counted
	("$@" >$counted.new 2>&1 </dev/null; mv $counted.new $counted) >/dev/null 2>&1 </dev/null &
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		[ ! -e $counted ] || { copy $counted; rm -f $counted; return; }
		sleep 0.1
	done
}

mapped() { # device mapper doubles the dashes of a name
	case $1 in *-*) printf '%s' "$1" | sed 's/-/--/g' ;; *) printf '%s' "$1" ;; esac
}

is_primary() { # MINOR: on 8.4 a Secondary's device is read-only. On 9 it is not, and whoever opens it makes it Primary: DRBD is asked
	if [ "$generation" != 9 ]; then
		[ -r "/sys/block/drbd$1/ro" ] && read -r ro <"/sys/block/drbd$1/ro" && [ "$ro" = 0 ]
		return
	fi
	primaries=' '
	[ "$($setup events2 --now 2>/dev/null | while read -r _ kind name rest; do
		case "$kind $rest " in
		"resource role:Primary "*) primaries="$primaries$name " ;;
		"device "*" minor:$1 "*) case $primaries in *" $name "*) printf yes ;; esac ;;
		esac
	done)" = yes ]
}

is_suspended() { # MINOR: IO is frozen: whoever reads the device waits (8.4 shows it in /proc/drbd; on 9 the limits below end it)
	[ -r /proc/drbd ] || return 1
	while read -r minor _ _ _ _ flags _; do
		[ "$minor" = "$1:" ] && case $flags in s*) return 0 ;; esac
	done </proc/drbd
	return 1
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

signature() { # DEVICE: blkid's 2 says that it knows nothing of what is there
	timeout -k 1 5 blkid -p -o export "$1" 2>/dev/null
	case $? in 0 | 2) ;; *) printf 'unread\n' ;; esac
}

first_mib() { # DEVICE
	timeout -k 1 5 cmp -s -n 1048576 "$1" /dev/zero
	case $? in 0) printf 'blank\n' ;; 1) ;; *) printf 'unread\n' ;; esac
}
