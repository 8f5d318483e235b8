# What a service needs, on the node that serves it and on the other one. After look.sh and look_stack.sh. Reads only.
look_serving() { # the nodes that are known to be off
	say kernel-locks
	say off
	for file in /run/orchestrate/off.*; do # written when a node was fenced or acknowledged, in hundredths of a second since boot
		[ -r "$file" ] && read -r at <"$file" && is_number "$at" || continue
		if [ "${known:-no}${linked:-no}" = yesyes ] && [ $((${uptime%.*} * 100 - at)) -gt 6000 ]; then # DRBD talks to it: it runs again
			[ -z "${tidy:-}" ] || rm -f "$file"
		else printf '%s\n' "${file##*/off.}"; fi
	done
}

look_service() { # NAME MINOR DISK MOUNT ADDRESS INTERFACE UNIT...: "-" for what it does not have
	say service "$1"
	look_volumes "drbd$2"
	[ "$4" = - ] || look_mount "$2" "$3" "$4"
	[ "$5" = - ] || look_address "${5%/*}" "$6"
	shift 6
	[ $# = 0 ] || timeout -k 1 10 systemctl show -p LoadState -p ActiveState -- "$@" 2>&1
	printf 'code %s\n' $?
	for unit; do
		names_of "${unit%.service}"
		for each in $names; do [ "$each.service" = "$unit" ] || ! is_unit "$each" || printf 'called %s.service %s\n' "$each" "$unit"; done
	done
}

look_volumes() { # NAME: the logical volumes on this device. A thin one stands on its pool
	for upper in "/sys/class/block/$1"/holders/*; do
		[ -r "$upper/dm/name" ] && read -r called <"$upper/dm/name" || continue
		printf 'volume %s\n' "$called"
		look_volumes "${upper##*/}"
	done
}

look_mount() { # MINOR DISK MOUNT
	there=no
	while read -r what where type how _; do
		[ "$where" = "$3" ] && printf 'mounted %s %s %s\n' "$type" "$what" "$how" && there=$what
	done </proc/mounts
	case $there in "/dev/drbd$1" | /dev/mapper/*) return 0 ;; esac
	if is_suspended "$1"; then printf 'suspended\n'; return; fi
	resolve "$2"
	if is_primary "$1"; then
		printf 'primary yes\n'
		signature "/dev/drbd$1"
		first_mib "/dev/drbd$1"
	elif has_it "$1"; then printf 'secondary\n' # what this kernel remembers of the disk below may be older than what DRBD wrote there
	else
		first_mib "$disk"
	fi
}

has_it() { # MINOR: DRBD has a disk for it, here or on the other node
	[ -r "/sys/class/block/drbd$1/size" ] && read -r sectors <"/sys/class/block/drbd$1/size" && [ "$sectors" != 0 ]
}

look_address() { # ADDRESS INTERFACE: where this node has it, or could have it
	ip -o addr show to "$1" 2>/dev/null | while read -r _ device _ prefix flags; do printf 'address %s %s %s\n' "$prefix" "$device" "$flags"; done
	device=$2
	[ "$device" != - ] || device_to "$1" || return 0
	if [ -e "/sys/class/net/$device" ]; then printf 'interface %s\n' "$device"; fi
}

device_to() { # ADDRESS: into $device the interface whose network it is in
	way=$(ip route get "$1" 2>&1)
	case $way in
	*" via "* | *"dev lo"*) case $way in local*) device=lo ;; *) return 1 ;; esac ;;
	*" dev "*) device=${way#*" dev "} device=${device%%" "*} ;;
	*) return 1 ;;
	esac
}
