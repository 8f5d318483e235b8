# Trials of the steps of a take-over. One that fails prints why. $replicated has the services' mounts, one in each line.
# After the scripts of these steps: see node_calls.py.
# Needs: drbd/look_disk.sh node/lease.sh node/look.sh subjects/service/look_mount.sh subjects/shares/closed_folders.sh subjects/users/accounts.sh subjects/users/act.sh

trial() { # NUMBER FUNCTION ARGUMENT...: a command or a take-over has the node for itself
	local number="$1"
	shift
	now; read -r boot </proc/sys/kernel/random/boot_id
	lease_read
	if [ "$left" -gt 0 ] && [ "${holder:--}" != - ] || [ -e $LEAVING_FILE ]; then say interrupted; exit 0; fi
	say trial "$number"
	("$@") 2>&1 </dev/null
	say code "$number" $?
}
refuse() { printf '%s\n' "$*"; exit 1; }

leads_into_mount() { # PATH: it leads into a service's mount, so a standby cannot see it
	local top IFS='
'
	real_place "$1"
	set -- "$place"
	for top in $replicated; do
		real_place "$top"
		case $1/ in "$place"/*) return 0 ;; esac
	done
	return 1
}

# -- the node ----------------------------------------------------------------------------------------------------------

need_writable() { # FOLDER...: some pages, because a full disk may still have room for a few bytes
	local folder file
	for folder; do
		file=$folder/.trial
		{ printf '%65536s' '' >"$file"; } 2>/dev/null && rm "$file" && continue
		said=$(LC_ALL=C dd if=/dev/zero of="$file" bs=64k count=1 2>&1 | head -n 1)
		rm -f "$file" 2>/dev/null
		refuse "$folder: ${said##*: }"
	done
}

try_run_folder() { [ -d "$RUN" ] || mkdir "$RUN"; need_writable "$RUN"; }

try_lasting_records() { [ ! -d $IN_MEMORY_DIR ] || refuse "the disk of $STATE has become read-only"; }
try_records() { # JOURNAL
	need_writable $STATE && true >>"$1" && lease_can || return
	[ ! -e $LEASE_FILE ] || [ -w $LEASE_FILE ] || refuse "$LEASE_FILE cannot be changed"
	flock -w 10 9 9>>$LEASE_FILE.lock || refuse "another program locks $LEASE_FILE.lock"
}

need_programs() { # PROGRAM...
	local program
	for program; do
		case $program in /*) [ -f "$program" ] && [ -x "$program" ] ;; *) is_in_path "$program" ;; esac ||
			refuse "$program is missing, or may not be run"
	done
}
is_in_path() { local folder IFS=:; for folder in $PATH; do [ ! -x "$folder/$1" ] || return 0; done; return 1; }
try_tools() { need_programs blkid cat cmp flock grep ip mkdir mount mv ping readlink rm sed sleep sync systemctl timeout tr; }

try_own_program() { # the supervisor loads some modules only when it needs them. Without the digest, `up` copies it again
	if [ -r "$program_folder/file-list" ]; then
		said=$(cd "$program_folder" && LC_ALL=C xargs -d '\n' ls -d <file-list 2>&1 >/dev/null) && return
	else
		said="$program_folder is gone"
	fi
	! grep -qsF "$program_folder" /usr/local/lib/orchestrate/orchestrate || rm -f $ON_NODE/program
	printf '%s\n' "$said" | head -n 1
	return 1
}

# -- DRBD and the arbiter ----------------------------------------------------------------------------------------------

try_promotion() { # RESOURCE [MINOR DISK]...
	local flag
	need_programs "$adm" "$setup"
	"$adm" -d primary "$1" >/dev/null || return
	shift
	while [ $# -ge 2 ]; do
		[ -b "/dev/drbd$1" ] || refuse "/dev/drbd$1 is no block device"
		resolve "$2"
		[ ! -r "$sys/ro" ] || { read -r flag <"$sys/ro"; [ "$flag" = 0 ]; } || refuse "$2 is set to read-only"
		shift 2
	done
}

as_kernel() { env -i HOME=/ TERM=linux PATH=/sbin:/usr/sbin:/bin:/usr/bin "$@"; } # as drbd_khelper starts a program

try_handler() { # RESOURCE: the kernel starts its helper, which reads DRBD's files and starts the handler
	local helper=/sbin/drbdadm setting=/sys/module/drbd/parameters/usermode_helper
	[ ! -r $setting ] || read -r helper <$setting
	said=$(as_kernel "$helper" sh-dev "$1" 2>&1)
	case $said in */dev/drbd*) ;; *) refuse "$helper, which $setting names, does not know $1. $said" ;; esac
	as_kernel DRBD_RESOURCE="$1" /usr/local/sbin/orchestrate-fence --rehearse
}

try_agents() { # PEER, which DRBD is connected to. An agent's limit is shorter than that of all trials
	as_kernel /usr/local/sbin/orchestrate-fence --status "$1" 45 >/dev/null && return
	[ $? != 3 ] || refuse "its agent calls it off although it runs, so that is the switch of another machine"
	return 1
}

try_login() { # PEER: the supervisor's own connection may be months old
	local name login address port command=true
	while read -r name login address port; do [ "$name" != "$1" ] || break; done <$ON_NODE/peers
	[ "$login" = root ] || command='sudo -n true'
	said=$(ssh -n -F /dev/null -i $ON_NODE/key -o UserKnownHostsFile=$ON_NODE/known_hosts -o BatchMode=yes -o ConnectTimeout=20 \
		-p "$port" -l "$login" "$address" "$command" 2>&1) && return
	case $said in *pam_nologin*) ;; *) refuse "$said" ;; esac # it boots, or is about to shut down
}

# -- the mount and the address -----------------------------------------------------------------------------------------

need_file_system() { # TYPE: the module stays loaded, so an update that deletes this kernel's modules does no harm
	grep -qw "$1" /proc/filesystems || { modprobe "fs-$1" && grep -qw "$1" /proc/filesystems; } || refuse "the kernel cannot load $1"
}

try_mount() { # MOUNT TYPE: in mounts of its own
	need_file_system "$2"
	real_place "$1"
	! mounted_at "$place" || refuse "$source is mounted there"
	[ -d "$place" ] || mkdir -p "$place" || return
	unshare -m --propagation private mount -n -t tmpfs trial "$place" && try_mount_helper "$place" "$2"
}
try_mount_helper() { unshare -m --propagation private mount -n --fake -t "$2" /dev/null "$1"; } # FOLDER TYPE: runs /sbin/mount.TYPE

try_folders() { local folder; for folder; do ! admits_only_root "$folder" || refuse "only root may enter $folder"; done; } # FOLDER...

try_accounts() { # as use_identity
	use_identity "$@"
	need_programs awk net testparm useradd
	[ -r $ACCOUNTS_FILE ] || return 0
	said=$(account_differences $ACCOUNTS_FILE) || return
	[ -n "$said" ] || return 0
	! printf '%s\n' "$said" | sed -n 's/^\(other-number\|number-taken\):\([a-z]*\):\([^:]*\):\([0-9]*\).*/the \2 \3 cannot get the number \4/p' | grep . || return
	[ -w /etc/passwd ] && [ -w /etc/group ] || refuse '/etc/passwd or /etc/group has to be changed, and is read-only'
}

try_address() { # ADDRESS INTERFACE
	device=$2
	[ "$device" != - ] || device_to "$1" || refuse "no interface is in its network: $way"
	[ -e "/sys/class/net/$device" ] || refuse "there is no interface $device"
	! lacks_carrier "$device" || refuse "$device has no carrier"
}
