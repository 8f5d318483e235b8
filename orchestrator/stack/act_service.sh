# Starting and stopping the layers of a service. After act.sh of the steps and of the stack. The looks say what came of it.
run_again() { for name; do rm -f "/run/orchestrate/off.$name"; done; } # NODE...: they are not off any more
make_file_system() { # MINOR TYPE: only over nothing
	at_primary "$1" || return
	seen=$(signature "/dev/drbd$1"; first_mib "/dev/drbd$1")
	[ "$seen" = blank ] || { printf '/dev/drbd%s is no longer blank: %s\n' "$1" "$seen"; return 76; }
	"mkfs.$2" -q "/dev/drbd$1"
}

activate_group() { # MINOR VG DEVICE: all its volumes. DEVICE has to be there afterwards
	at_primary "$1" && change_group "$1" -ay "$2" || return
	[ -e "$3" ] || { printf 'volume group %s is active, and there is no %s\n' "$2" "$3"; return 1; }
}
deactivate_group() { change_group "$1" -an "$2"; } # MINOR VG: LVM names the volume that is in use

change_group() { # MINOR OPTION VG: LVM sees only DRBD's device, and never the same group on the disk below it
	said=$(vgchange --devices "/dev/drbd$1" "$2" "$3" 2>&1) && return
	[ $? = 3 ] || { printf '%s\n' "$said"; return 1; } # 3: a wrong command line. Before 2.03.12 it knows no --devices
	only="[ \"a|^/dev/drbd$1\$|\", \"r|.*|\" ]"
	vgchange --config "devices { filter = $only global_filter = $only }" "$2" "$3"
}

mount_service() { # MINOR MOUNT OPTIONS DEVICE
	at_primary "$1" && mkdir -p "$2" && detached 200 mount -o "$3" "$4" "$2"
}

unmount_service() { # MOUNT: what was just stopped may need a moment to let go
	await 5 unmounted "$1" >/dev/null && return
	words=$(users_in "$1") words=${words#; }
	printf '%s is still in use: %s\n' "$1" "${words:-the kernel uses it: an NFS export, a loop device or a mount below it}"
	return 1
}
unmounted() { (detached 200 umount "$1"); } # a shell of its own: both it and its caller wait

# MOUNT [people]: each process that uses something in it, with the file; people: of those that are logged in. The links of /proc are read, and
# no file that they lead to.
users_in() {
	find /proc/[0-9]*/cwd /proc/[0-9]*/root /proc/[0-9]*/exe /proc/[0-9]*/fd -maxdepth 1 \( -lname "$1" -o -lname "$1/*" \) -printf '%p %l\n' \
		2>/dev/null | while read -r link file; do
		process=${link#/proc/} process=${process%%/*}
		[ "$process" != "${told:-}" ] && read -r called <"/proc/$process/comm" || continue
		group=$(cat "/proc/$process/cgroup") || continue # cgroup v1 (RHEL 8) has a line for each controller, and not all of them know the unit
		case ${2:-}$group in people*/user.slice/* | people*/ssh.service* | people*/sshd.service* | people*/getty@*) ;; people*) continue ;; esac
		told=$process
		printf '; process %s (%s) uses %s' "$process" "$called" "$file"
	done
}

nobody_in() { # MOUNT: before anything is stopped: a person who uses the file system would keep it from being unmounted. Asked once a call
	case $1 in - | "${nobody:-}") return 0 ;; esac
	words=$(users_in "$1" people)
	[ -n "$words" ] || nobody=$1
	[ -z "$words" ] || { printf 'somebody who is logged in uses %s, so nothing was stopped: %s\n' "$1" "${words#; }"; return 1; }
}

start_units() { # DEVICE MOUNT UNIT...: each has started before the next one begins
	[ "$2" = - ] || grep -q "^$1 $2 " /proc/mounts || { printf '%s is not mounted on %s\n' "$1" "$2"; return 76; }
	shift 2
	for unit; do service start "$unit" || return; done
}
stop_units() { # MOUNT UNIT...: the last one first
	nobody_in "$1" || return
	shift
	order=''
	for unit; do order="$unit $order"; done
	for unit in $order; do service stop "$unit" || return; done
}

add_address() { # ADDRESS/PREFIX INTERFACE UNIT...: clients find them all
	address=$1 device=$2
	shift 2
	for unit; do unit_runs "${unit%.service}" || systemctl -q is-active "$unit" || { printf '%s does not run\n' "$unit"; return 76; }; done
	set -- "$address"
	[ "$device" != - ] || device_to "${1%/*}" || { printf 'no interface of this node is in the network of %s\n' "$1"; return 1; }
	case $1 in
	*:*) # the kernel itself tells the neighbours, once it has seen that nobody else has the address
		printf 1 >"/proc/sys/net/ipv6/conf/$device/ndisc_notify"
		ip addr add "$1" dev "$device" && await 5 is_settled "${1%/*}" ;;
	*) ip addr add "$1" brd + dev "$device" && tell_neighbours "${1%/*}" "$device" ;;
	esac
}
is_settled() { case $(ip -o addr show to "$1") in *tentative*) return 1 ;; esac; }

remove_address() { # ADDRESS MOUNT
	nobody_in "$2" || return
	ip -o addr show to "$1" | while read -r _ device _ prefix _; do ip addr del "$prefix" dev "$device" || return; done
}

# ADDRESS INTERFACE: whoever knows the address is told where it is now. `arping` sends what is meant for that. Without it a question from the
# address does: everybody hears a question about a neighbour that is not known, and takes over where the one who asks is (RFC 826).
tell_neighbours() {
	if have arping; then
		arping -q -U -c 3 -I "$2" "$1" >/dev/null 2>&1 </dev/null &
		return
	fi
	last=${1##*.}
	for neighbour in $((last + 1)) $((last - 1)) $((last + 2)) $((last - 2)); do
		case $(ip route get "${1%.*}.$neighbour" 2>&1) in broadcast* | local* | *" via "*) continue ;; *" dev $2 "*) ;; *) continue ;; esac
		ip neigh del "${1%.*}.$neighbour" dev "$2" 2>/dev/null
		ping -q -c 3 -W 1 -I "$1" "${1%.*}.$neighbour" >/dev/null 2>&1 </dev/null &
		return
	done
}
