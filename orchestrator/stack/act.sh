# Starting and stopping the layers above DRBD. Each function ends when its layer is up, or says why it is not; what it says is
# never believed, a look follows. Commands that may touch a GFS2 whose locks are stopped do so in a child whose output is a file:
# a process in D state that holds our stdout would keep the session for ever.
export LVM_SUPPRESS_FD_WARNINGS=1 # a claimed step has its lock file open

# Between two tries goes twice the time that one takes, a second at most: on a small node whoever asks all the time keeps it from what
# is waited for.
await() { # SECONDS COMMAND...: until it succeeds
	ticks; wait_until=$((tick + $1 * 100)) slept=0; shift
	until "$@" >/dev/null 2>&1; do
		asked=$tick
		ticks
		[ $tick -lt $wait_until ] || { printf 'waited in vain for: %s\n' "$*"; "$@"; return 1; }
		slept=$(((tick - asked - slept) * 2))
		[ $slept -ge 10 ] || slept=10
		[ $slept -le 90 ] || slept=90
		sleep 0.$slept
	done
}
ticks() { now; tick=$((${uptime%.*} * 100 + 1${uptime#*.} - 100)); } # hundredths of a second since boot; 08 would be no number

service() { # start|stop UNIT
	systemctl "$1" "$2" && return
	code=$?
	systemctl status --no-pager -n 15 "$2" 2>&1
	return $code
}

write_files() { # PATH MODE CONTENT...: all are on disk, whole, before the first takes its place; what was there is kept beside it
	paths='' folders=''
	while [ $# -ge 3 ]; do
		paths="$paths $1"
		case " $folders " in *" ${1%/*} "*) ;; *) folders="$folders ${1%/*}"; [ -d "${1%/*}" ] || mkdir -p "${1%/*}" ;; esac
		[ ! -e "$1.new" ] || rm -f "$1.new" # of a run that was killed, with a mode of its own
		(case $2 in 0644) umask 022 ;; *) umask 077 ;; esac; printf '%s' "$3" >"$1.new") || { unwritten "$1" $paths; return 1; }
		case $2 in 0600 | 0644) ;; *) chmod "$2" "$1.new" || return ;; esac
		shift 3
	done
	for path in $paths; do
		words=$(accepted "$path" 2>&1) || { printf '%s was not replaced, its program refuses the new one: %s\n' "$path" "$words"; forget_new $paths; return 1; }
	done
	for path in $paths; do
		cmp -s "$path.new" "$path" || [ ! -e "$path" ] || cp -p "$path" "$path.before" || { unwritten "$path" $paths; return 1; }
	done
	sync $(for path in $paths; do printf '%s.new ' "$path"; done) || return
	for path in $paths; do # corosync.conf keeps its time if nothing in it is new: a corosync that began before that has an older one
		if [ "${path##*/}" = corosync.conf ] && cmp -s "$path.new" "$path"; then rm -f "$path.new"; else mv "$path.new" "$path" || return; fi
	done
	sync $folders
}

unwritten() { # PATH [PATH...]: dash's printf says "I/O error" for whatever it was
	printf '%s could not be written; there: %s\n' "$1" "$(df -P "${1%/*}" | tail -n 1)"
	forget_new "$@"
}
forget_new() { for path; do rm -f "$path.new"; done; }

accepted() { # PATH: the program that is to read PATH.new can read it; else its words. What is not there has no say
	case $1 in
	/etc/corosync/corosync.conf) ! have corosync || corosync_reads "$1.new" ;;
	/etc/lvm/lvmlocal.conf) ! have lvm || lvm_reads "$1.new" ;;
	/etc/samba/orchestrate.conf) ! have testparm || samba_reads "$1.new" yes ;;
	esac
}

asked() { # COMMAND...: what it says goes into $said. One that cannot run, or does not answer in time on a busy node, has refused nothing
	said=$(timeout -k 1 10 "$@" 2>&1)
	case $? in 0 | 12[4-7] | 137) ;; *) return 1 ;; esac
}

corosync_reads() { # FILE: the cluster's key may not be there yet, and any file is key enough to be read with
	{ printf 'totem {\n\tkeyfile: %s\n}\n' "$1"; cat "$1"; printf '\nlogging {\n\tto_stderr: yes\n}\n'; } >"$1.test"
	asked corosync -t -c "$1.test" || case $said in
	*"invalid option"*) ;; # before 3.0.2 it knows no -c
	*) printf '%s\n' "$said" | grep -v 'Engine exiting'; rm -f "$1.test"; return 1 ;;
	esac
	rm -f "$1.test"
}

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

samba_reads() { # FILE [yes]: yes: it is ours, so that what Samba would only ignore is wrong, too. All it says is on stderr, but for the shares
	asked testparm -s "$1"
	case $?$said in
	0*) ;;
	*"Loaded services file OK"*) ;; # its other complaints are the user's
	*) printf '%s\n' "$said"; return 1 ;;
	esac
	[ -z "${2:-}" ] || ! printf '%s\n' "$said" | grep -iE 'unknown parameter|invalid value'
}

write_authkey() { # BASE64: made once, the same on every node; "" makes it here
	(mkdir -p /etc/corosync && umask 077 && new_authkey "$1" >/etc/corosync/authkey.new && chmod 0400 /etc/corosync/authkey.new &&
		sync /etc/corosync/authkey.new && mv /etc/corosync/authkey.new /etc/corosync/authkey && sync /etc/corosync) ||
		{ unwritten /etc/corosync/authkey; return 1; }
}

new_authkey() { if [ -n "$1" ]; then printf '%s' "$1" | base64 -d; else dd if=/dev/urandom bs=256 count=1 status=none; fi; }

SHARES=/etc/samba/orchestrate.conf MODULES=/etc/samba/orchestrate.modules.conf
include_shares() { # SMB_CONF MOUNT...: a line at its end for each file of ours, the rest is the user's. MOUNTs: file systems that ctdb shares
	conf=$1; shift
	mkdir -p "${conf%/*}" && [ -e "$conf" ] || : >"$conf"
	new_smb_conf "$@" && samba_reads "$conf.test" || {
		forget_new "$conf" $MODULES; rm -f "$conf.test"
		printf 'smbd is not started with this %s\n' "$conf"
		return 1
	}
	rm -f "$conf.test"
	[ ! -e $MODULES.new ] || { sync $MODULES.new && mv $MODULES.new $MODULES; } || return
	if cmp -s "$conf" "$conf.new"; then rm -f "$conf.new"; return; fi
	sync "$conf.new" && cp -p "$conf" "$conf.before" && mv "$conf.new" "$conf" && sync "${conf%/*}"
}

new_smb_conf() { # MOUNT...: into $conf.new; and into $conf.test, which reads the new list of modules before that one is in its place
	cp -p "$conf" "$conf.new" && { cat "$conf" && included $SHARES "$conf"; } >"$conf.new" || return
	if [ $# = 0 ] && [ ! -e $MODULES ]; then cp "$conf.new" "$conf.test"; return; fi # one from a time with ctdb is emptied
	share_modules "$conf.new" "$@" >$MODULES.new && included $MODULES "$conf" >>"$conf.new" || return
	{ grep -v "include = $MODULES" "$conf.new"; printf '\n[global]\n\tinclude = %s.new\n' $MODULES; } >"$conf.test"
}
included() { grep -q "^[[:space:]]*include = $1" "$2" || printf '\n[global]\n\tinclude = %s\n' "$1"; } # FILE SMB_CONF

# SMB_CONF MOUNT...: on a file system that several smbd serve each share needs the module fileid, or they lock different files; and a
# share's `vfs objects` is one list, the last one written. So each of these gets a list of its own: fileid, then what it has by smb.conf.
share_modules() {
	plain=$1.plain; shift
	grep -v 'vfs objects = fileid$' $SHARES >$SHARES.plain
	{ grep -v 'include = /etc/samba/orchestrate[.]' "$conf"; printf '\n[global]\n\tinclude = %s.plain\n' $SHARES; } >"$plain"
	shown=$(testparm -s "$plain" 2>/dev/null)
	case "$? $shown" in
	[01]' '*'[global]'*) ;; # 1: it has complaints, too
	*) # without the list two nodes may serve a share without fileid
		{ printf 'testparm does not list the shares\n'; samba_reads "$plain"; } >&2
		rm -f $SHARES.plain "$plain"
		return 1 ;;
	esac
	printf '# written by orchestrate whenever it starts smbd: fileid before the modules that smb.conf gives to each share\n'
	printf '%s\n' "$shown" | shares_below "$@" | while IFS='|' read -r share modules; do
		case " $modules " in *" fileid "*) continue ;; esac
		printf '\n[%s]\n\tvfs objects = fileid%s\n' "$share" "${modules:+ $modules}"
	done
	rm -f $SHARES.plain "$plain"
}

no_lockspace() {
	for space in /sys/kernel/dlm/*; do [ ! -d "$space" ] || { printf 'lockspace %s is in use\n' "${space##*/}"; return 76; }; done
}

# IDS of nodes that are known to be off: two_node waits for all once, and for them it must not (votequorum(5)). What runs with
# an older configuration is started anew; nothing may hold a lock then.
start_corosync() {
	if running corosync; then no_lockspace && service stop corosync || return; fi
	service start corosync || return
	[ $# = 0 ] || corosync-cmapctl -s quorum.cancel_wait_for_all u8 1 || return
	await 25 corosync-quorumtool -s
}
stop_corosync() { service stop corosync; }
# IDS of nodes that are known to be off, or have no lock manager: without a word it would wait post_join_delay for each node of
# corosync.conf that does not join it, and then have it fenced (dlm 4.2.0, daemon_cpg.c, startup_nodes).
start_dlm() {
	service start dlm && await 10 dlm_answers || return
	for id; do dlm_tool fence_ack "$id" || return; done
}
dlm_answers() { case $(dlm_tool status 2>&1) in *"quorate 1"*) ;; *) return 1 ;; esac; }
stop_dlm() { no_lockspace && service stop dlm; } # with one in use it stays, and only its fencing dies (seen: dlm 4.2.0)
start_lvmlockd() { service start lvmlockd && await 10 test -S /run/lvm/lvmlockd.socket; }
stop_lvmlockd() { service stop lvmlockd; }

at_primary() { is_primary "$1" || { printf 'drbd%s is not Primary here any more\n' "$1"; return 76; }; }

create_vg() { # VG MINOR: only over nothing
	at_primary "$2" || return
	label "/dev/drbd$2" >/dev/null
	[ "$held" = blank ] || [ "$held" = bare ] || { # bare: an earlier one was cut short
		printf '/dev/drbd%s is no longer blank: %s\n' "$2" "$(label "/dev/drbd$2")"; return 76; }
	vgcreate --shared -y "$1" "/dev/drbd$2"
}

start_lockspace() { at_primary "$2" && vgchange --lock-start "$1" && await 20 test -d "/sys/kernel/dlm/lvm_$1"; } # VG MINOR
stop_lockspace() { vgchange --lock-stop "$1"; } # VG

create_lv() { # VG LV SIZE MINOR
	at_primary "$4" || return
	case $3 in *%*) how=-l ;; *) how=-L ;; esac
	lvcreate -an -Wn -Zn $how "$3" -n "$2" "$1"
}

start_active() { at_primary "$3" && lvchange -asy "$1/$2"; } # VG LV MINOR
stop_active() { lvchange -an "$1/$2"; } # VG LV

make_gfs2() { # VG LV CLUSTER:NAME JOURNALS MIB MINOR; -K: discarding the whole device takes longest, and it is blank
	at_primary "$6" || return
	seen=$(blkid -p -o export "/dev/$1/$2" 2>&1; first_mib "/dev/$1/$2")
	[ "$seen" = blank ] || { printf '/dev/%s/%s is no longer blank: %s\n' "$1" "$2" "$seen"; return 76; }
	mkfs.gfs2 -q -O -K -p lock_dlm -t "$3" -j "$4" -J "$5" "/dev/$1/$2"
}

# VG LV MOUNT OPTIONS MINOR NODES MIB: a GFS2 that was not made here may have fewer journals than nodes that mount it. Only who has
# it mounted can add some: the first one does, and who finds none free tries again meanwhile.
start_mount() {
	at_primary "$5" && mkdir -p "$3" && in_fstab "$1" "$2" "$3" "$4" || return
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
	[ "$there" -ge "$6" ] || detached 100 gfs2_jadd -j $(($6 - there)) -J "$7" "$3"
}

mount_gfs2() { (detached 50 mount -t gfs2 -o "$4" "/dev/$1/$2" "$3"); } # a shell of its own: both it and its caller wait

journals() { gfs2_edit -p journals "$1" 2>/dev/null | grep -c '^journal[0-9]'; } # DEVICE: read from the disk, without a lock

stop_mount() { detached 200 umount "$1"; } # MOUNT: gigabytes may still have to be written to both disks

# VG LV SIZE BYTES MINOR: -L is the whole size, and never a smaller one. lvextend takes a shared lock as it is; the other nodes'
# kernels keep the old size until a refresh (seen: LVM 2.03.16), so who comes second only reads the new one.
start_extended() {
	at_primary "$5" || return
	there=$(lvs --noheadings --nosuffix --units b -o lv_size "$1/$2") || return
	if [ "$((there))" -lt "$4" ]; then
		lvextend -L "$3" "$1/$2" || { code=$?; no_room "$1" "$there"; return $code; }
	fi
	lvchange --refresh "$1/$2"
}

no_room() { # VG BYTES
	room=$(vgs --noheadings --nosuffix --units b -o vg_free "$1") || return
	printf 'group %s has room for %s MiB in all: write that or less as `size`\n' "$1" $((($2 + room) / 1048576))
}

start_grown() { at_primary "$2" && detached 250 gfs2_grow "$1"; } # MOUNT MINOR

in_fstab() { # VG LV MOUNT OPTIONS: for people and tools that look there; noauto: only orchestrate mounts it
	grep -q "^[^#]*[[:space:]]$3[[:space:]]" /etc/fstab 2>/dev/null && return
	uuid=$(blkid -p -o value -s UUID "/dev/$1/$2") || return
	rm -f /etc/fstab.new
	[ ! -e /etc/fstab ] || cp -p /etc/fstab /etc/fstab.new || return
	{ # a last line without its end is legal, and would take ours in
		[ -z "$(tail -c 1 /etc/fstab.new 2>/dev/null)" ] || echo
		printf 'UUID=%s %s gfs2 noauto,_netdev,%s 0 0\n' "$uuid" "$3" "$4"
	} >>/etc/fstab.new &&
		sync /etc/fstab.new && mv /etc/fstab.new /etc/fstab && sync /etc
}

detached() { # SECONDS COMMAND...: what may hang in the kernel gets no file of ours but its own
	limit=$1; shift
	words=/run/orchestrate.$$.words code=/run/orchestrate.$$.code
	[ ! -e $code ] || rm -f $code
	("$@" >$words 2>&1 </dev/null; echo $? >$code) >/dev/null 2>&1 </dev/null &
	await "$limit" test -s $code || { printf '%s has not ended after %s s: something below it hangs\n' "$*" "$limit"; return 1; }
	copy $words
	read -r done_code <$code
	rm -f $words $code
	return "$done_code"
}

start_ctdb() { mkdir -p "${1%/*}" && service start ctdb && await 110 ctdb_healthy; } # RECOVERY-LOCK
ctdb_healthy() { ctdb nodestatus >/dev/null 2>&1; } # 0: this node is OK
stop_ctdb() { service stop ctdb; }
start_samba() { include_shares "$@" && service start "$(called_here smbd)" && await 20 running smbd && await 30 smbd_listens; } # SMB_CONF MOUNT...
stop_samba() { service stop "$(called_here smbd)"; }
called_here() { # UNIT: its name on this node
	names_of "$1"
	for each in $names; do ! is_unit "$each" || { printf '%s' "$each"; return; }; done
	printf '%s' "$1"
}
start_nfs() { service start nfs-server; }
stop_nfs() { service stop nfs-server; }
