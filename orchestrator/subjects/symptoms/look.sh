# What the states of DRBD do not show. It needs no other script, and is no part of a look, so no take-over waits for it.
# Needs: node/lease.sh
heading() { printf '\n==%s\n' "$*"; }
is_installed() { command -v "$1" >/dev/null 2>&1; }
end_symptoms() { read -r uptime _ </proc/uptime; heading end "$uptime"; }

show_node_symptoms() {
	heading kernel
	dmesg 2>/dev/null | grep -E 'drbd|dm-[0-9]|gfs2: fsid=.*(fatal|withdraw)' | tail -n 2000
	heading failures
	for record in "$STEP_FAILED_FILE".*; do [ ! -r "$record" ] || cat "$record"; done
	heading damage
	for record in "$DAMAGE_DIR"/*; do [ ! -r "$record" ] || cat "$record"; done
}
show_system_room() { ! is_installed df || { heading system-room; df -Pk "$STATE" /run 2>/dev/null; }; }
mark_kernel_log() { printf '%s\n' "$1" >/dev/kmsg; } # TEXT
record_damage() { # RESOURCE TEXT
	mkdir -p "$DAMAGE_DIR" && printf '%s\n' "$2" >"$DAMAGE_DIR/.$$" && sync "$DAMAGE_DIR/.$$" && mv "$DAMAGE_DIR/.$$" "$DAMAGE_DIR/$1" && sync "$DAMAGE_DIR"
}
forget_damage() { mark_kernel_log "$2" && rm -f "$DAMAGE_DIR/$1"; } # RESOURCE MARK
show_if_virtual() { ! is_installed systemd-detect-virt || ! systemd-detect-virt -q --vm || heading virtual; }

show_file_systems() { # RESOURCE DEVICE: the one that is mounted from this device, and those of the volumes on it
	for driver in ext4 xfs; do
		[ -d "/sys/fs/$driver/$2" ] || continue
		path=/dev/$2 errors=0
		[ ! -r "/sys/class/block/$2/dm/name" ] || path=/dev/mapper/$(cat "/sys/class/block/$2/dm/name")
		[ ! -r "/sys/fs/$driver/$2/errors_count" ] || read -r errors <"/sys/fs/$driver/$2/errors_count"
		heading mounted "$1" "$2" "$path" "$errors"
	done
	for upper in "/sys/class/block/$2"/holders/*; do [ ! -e "$upper" ] || show_file_systems "$1" "${upper##*/}"; done
}

# The time that completed writes have taken is read, because older kernels count a write of DRBD when it begins.
has_writes() { # DEVICE: that time goes into $write_time
	counters=/sys/class/block/${1##*/}
	[ -r "$counters/inflight" ] && read -r _ under_way <"$counters/inflight" && [ "$under_way" != 0 ] &&
		read -r _ _ _ _ _ _ _ write_time _ <"$counters/stat"
}
show_if_busy() { ! has_writes "$1" || heading busy "$1"; } # DEVICE
show_if_writes_wait() { # POLLS DEVICE: four in a second
	polls=$1 waiting_device=$2
	[ ! -L "$2" ] || waiting_device=$(readlink -f "$2")
	has_writes "$waiting_device" || return 0
	write_time_before=$write_time
	while [ "$polls" -gt 0 ]; do
		sleep 0.25
		has_writes "$waiting_device" && [ "$write_time" = "$write_time_before" ] || return 0
		polls=$((polls - 1))
	done
	heading waits
	dmesg | tail -n 200
}

# SECONDS RESOURCE: a disk's own counters miss what has not reached it, as below a suspended volume. DRBD counts what it waits for.
show_drbd_requests() {
	heading before
	drbdsetup events2 --now --statistics "$2" 2>/dev/null
	sleep "$1"
	heading after
	drbdsetup events2 --now --statistics "$2" 2>/dev/null
	heading kernel
	dmesg | tail -n 200
}

# Says "SECONDS NAME" for each task that waits for a lock of GFS2. The kernel does not tell since when. So each call notes the
# tasks, and one that has not run since then is still in the same wait. A flock and a freeze may rightly last long.
show_lock_waiters() {
	local task stack name switches since now noted='' notes=''
	[ -r /proc/1/stack ] && [ -d "$RUN" ] || return 0
	[ ! -s "$LOCK_WAITERS_FILE" ] || read -r noted <"$LOCK_WAITERS_FILE"
	read -r now _ </proc/uptime
	heading lock-waiters
	for task in $(printf '%s\n' /proc/[0-9]*/task/*/stat | xargs grep -ls ') D '); do
		task=${task%/stat} stack='' switches=''
		while read -r _ name _; do stack="$stack $name"; done <"$task/stack"
		case $stack in *flock* | *gfs2_freeze*) continue ;; *gfs2_glock_wait*) ;; *) continue ;; esac
		while read -r name switches; do [ "$name" != voluntary_ctxt_switches: ] || break; done <"$task/status"
		[ -n "$switches" ] && read -r name <"$task/comm" || continue
		task=${task##*/}:$switches since=${now%.*}
		case $noted in *",$task="*) since=${noted#*",$task="} since=${since%%,*} ;; esac
		notes="$notes,$task=$since"
		printf '%s %s\n' $((${now%.*} - since)) "$name"
	done 2>/dev/null # a task may end meanwhile
	[ "$notes" = "$noted" ] || { printf '%s\n' "$notes" >"$LOCK_WAITERS_FILE.$$" && mv "$LOCK_WAITERS_FILE.$$" "$LOCK_WAITERS_FILE"; }
	[ -z "$notes" ] || ! dmesg | grep -q dlm_midcomms_get_mhandle || heading lost-lock-request
}

show_sockets() { heading sockets; ! is_installed ss || ss -tno state established "$1"; } # FILTER

interface_to() { # ADDRESS, into $interface
	way=$(ip route get "$1" 2>/dev/null) || return
	interface=${way#*" dev "} interface=${interface%%" "*}
}

# ADDRESS: the pings may be fragmented, so a router that reports its smaller MTU lets them pass, as it does DRBD's packets.
# Small pings come before and after, because a link that has just failed loses large ones, too.
try_large_packets() {
	interface_to "$1" && read -r mtu <"/sys/class/net/$interface/mtu" && echoes "$1" 56 || return 0
	case $1 in *:*) payload=$((mtu - 48)) ;; *) payload=$((mtu - 28)) ;; esac
	for _ in 1 2 3; do
		echoes "$1" $payload
		[ $? = 1 ] || return 0 # 2: ping could not send it
	done
	! echoes "$1" 56 || heading lost "$1" "$interface" "$mtu"
}
echoes() { ping -n -q -c 1 -W 1 -s "$2" "$1" >/dev/null 2>&1; } # ADDRESS BYTES

show_own_addresses() {
	heading macs
	ip -o link show
	heading addresses
	ip -o -4 addr show
}

# ADDRESS: has the kernel ask for it with ARP. A node does not answer its own question, so this also works for an address that it has.
ask_who_has() {
	for interface in /sys/class/net/*/address; do [ -e "$interface" ] || return 0; done
	held=$(ip -o addr show to "$1")
	if [ -n "$held" ]; then interface=${held#*: } interface=${interface%% *}; else
		interface_to "$1" || return 0
		case $way in *" via "*) return 0 ;; esac
	fi
	case $(ip neigh show "$1" dev "$interface" nud all) in *PERMANENT* | *NOARP*) return 0 ;; esac
	ip neigh del "$1" dev "$interface" 2>/dev/null
	ip neigh replace "$1" dev "$interface" use nud none || return 0
	sleep 0.1
	heading answer "$1"
	ip neigh show "$1" dev "$interface"
	ip neigh del "$1" dev "$interface"
}

show_kernel_after_failure() { # the mark gives the time of the log's own clock, which drifts away from the uptime
	printf 'orchestrate: a step has failed\n' >/dev/kmsg || return 0
	heading kernel
	dmesg | tail -n 200
}
record_failure() { mkdir -p "$RUN" && (umask 077; printf '%s\n' "$2" >"$STEP_FAILED_FILE.$1"); } # KEY TEXT
