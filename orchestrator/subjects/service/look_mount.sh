# Whether a service's mount and link can serve. It needs no other script, because a supervisor's probes use it. Changes nothing on the mount.
real_place() { # MOUNT, into $place: as the kernel lists it
	place=$1 part=$1
	case $1 in *//* | */./*) ;; *)
		while [ -n "$part" ] && [ ! -L "$part" ]; do part=${part%/*}; done
		[ -n "$part" ] || return 0 ;;
	esac
	place=$(timeout -k 1 5 readlink -m "$1") || place=$1
}

mounted_at() { # PLACE, into $source, $fs_type and $fs_options: what is mounted there last
	source=''
	while read -r what where type how _; do
		[ "$where" != "$1" ] || source=$what fs_type=$type fs_options=$how
	done </proc/mounts
	[ -n "$source" ]
}

# PLACE DEVICE: "refuses WHY", "waits SECONDS" or "used PERCENT free KIB of KIB". After `mounted_at`.
#
# XFS that has shut down is still listed as rw, and so is ext4 on Linux 6.12 to 6.14. A real write would tell, but users would see it, and
# a Primary without its peer would begin a new generation of data. So a user without the right to do so asks to give the top folder the
# owner that it has. A file system checks whether it takes writes before it checks that right: "not permitted" means that it is well.
mount_health() {
	takes_writes "$1" "$2" yes || return 0
	bounded stat -f -c "room $ROOM_FORMAT" "$1" || return 0
	# shellcheck disable=SC2086 # six numbers
	case $answer in "room "*) say_used ${answer#room } ;; esac
}
ROOM_FORMAT='%b %f %a %S %c %d'

takes_writes() { # PLACE DEVICE [yes]: it prints why not. With yes, it also searches the kernel's log
	trial=/run/orchestrate.trial.${2##*/}
	{ true >>"$trial"; } 2>/dev/null || return # only root can become another user
	[ "$fs_type${3:-}" != ext4yes ] || notice_abort "$1" "$2"
	bounded setpriv --reuid 65533 --inh-caps +dac_read_search --ambient-caps +dac_read_search chown --reference "$1" "$1" || return
	case $answer in
	*"Input/output error"* | *"Read-only file system"* | *"Structure needs cleaning"*) printf 'refuses %s\n' "${answer##*: }"; return 1 ;;
	esac
}

# COMMAND...: its last line into $answer. On a frozen file system no signal ends it. It then keeps the lock, so that no second one joins it.
bounded() {
	timeout 2 flock -w 1 -E 75 "$trial" env LC_ALL=C "$@" >"$trial.$$" 2>&1 </dev/null
	ended=$? answer=''
	while read -r line; do answer=$line; done <"$trial.$$"
	rm -f "$trial.$$"
	case $ended in 75 | 124) ;; *) [ ! -e "$trial.since" ] || rm -f "$trial.since"; return 0 ;; esac
	read -r clock _ </proc/uptime
	since=$((${clock%.*} - ${unwritten_for:-0})) # a follower knows when the last write was
	if [ $ended = 124 ]; then printf '%s\n' "$since" >"$trial.since"; elif [ -s "$trial.since" ]; then read -r since <"$trial.since"; fi
	printf 'waits %s\n' $((${clock%.*} - since))
	return 1
}

notice_abort() { # PLACE DEVICE: ext4 learns that its journal has given up only when it next tries to write. That write changes nothing
	kernel_name=$2
	[ ! -L "$2" ] || kernel_name=$(readlink -f "$2")
	kernel_name=${kernel_name##*/}
	logged=$(dmesg 2>/dev/null | grep -E "Aborting journal on device $kernel_name-|EXT4-fs .$kernel_name.: mounted")
	case ${logged##*mounted} in *Aborting*) bounded touch -c -r "$1" "$1" >/dev/null ;; esac
}

say_used() { # BLOCKS FREE AVAILABLE BLOCK-SIZE INODES FREE-INODES [UNUSABLE-KIB]: as df counts, but 100 only if no user can write any more
	percent=100
	[ $(($3 * $4 / 1024)) -lt "${7:-1024}" ] || percent=$((($1 - $2) * 100 / ($1 - $2 + $3)))
	[ "$5" = 0 ] || [ $((($5 - $6) * 100 / $5)) -le $percent ] || percent=$((($5 - $6) * 100 / $5))
	printf 'used %s free %s of %s\n' $percent $(($3 * $4 / 1024)) $(($1 * $4 / 1024))
}

link_of() { # ADDRESS INTERFACE, into $device: the interface that has the address, or would get it. Into $held: the lines of `ip`
	held=$(ip -o addr show to "$1" 2>/dev/null) device=$2
	if [ -n "$held" ]; then device=${held#*: } device=${device%% *}; else [ "$device" != - ] || device_to "$1"; fi
}

device_to() { # ADDRESS: into $device the interface whose network it is in
	way=$(ip route get "$1" 2>&1)
	case $way in
	*" via "* | *"dev lo"*) case $way in local*) device=lo ;; *) return 1 ;; esac ;;
	*" dev "*) device=${way#*" dev "} device=${device%%" "*} ;;
	*) return 1 ;;
	esac
}

lacks_carrier() { # INTERFACE: it has no cable, or is switched off. Drivers that cannot tell say "unknown"
	[ -r "/sys/class/net/$1/operstate" ] && read -r operstate <"/sys/class/net/$1/operstate" || return 1
	case $operstate in down | lowerlayerdown | notpresent) ;; *) return 1 ;; esac
}
