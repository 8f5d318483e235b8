# What a service needs, on the node that serves it and on the other one. Reads only.
# Needs: drbd/look_disk.sh layers/look.sh node/load.sh node/look.sh node/look_managers.sh subjects/fencing/look.sh subjects/service/look_mount.sh

look_serving() { # the nodes that are known to be off
	say kernel-locks
	say off
	off_since=''
	for file in "$OFF_FILE".*; do # written when a node was fenced or acknowledged, in hundredths of a second since boot
		[ -r "$file" ] && read -r at <"$file" && is_number "$at" || continue
		if [ "${known:-no}${linked:-no}" = yesyes ] && [ $((${uptime%.*} * 100 - at)) -gt 6000 ]; then # DRBD talks to it: it runs again
			[ -z "${tidy:-}" ] || rm -f "$file"
		else printf '%s\n' "${file##*/off.}"; off_since=$at; fi
	done
	[ -z "$off_since" ] || { say off-since; printf '%s\n' "$off_since"; }
	say_last_fence
	[ ! -s $FROZE_FILE ] || { say froze; first $FROZE_FILE; }
	[ ! -d /etc/orchestrate/node ] || say_fencing # only there DRBD waits for it
}

look_service() { # NAME MINOR DISK MOUNT ADDRESS INTERFACE UNIT...: "-" for what it does not have
	say service "$1"
	look_volumes "drbd$2"
	unsealed=''
	[ "$4" = - ] || look_mount "$2" "$3" "$4"
	[ "$5" = - ] || look_address "${5%/*}" "$6"
	[ ! -s /etc/samba/orchestrate.conf ] || printf 'our-shares\n'
	shift 6
	[ $# = 0 ] || look_units "$@"
	for unit; do
		names_of "${unit%.service}"
		for each in $names; do [ "$each.service" = "$unit" ] || ! is_unit "$each" || printf 'called %s.service %s\n' "$each" "$unit"; done
	done
	[ -z "$unsealed" ] || look_mount_point "$unsealed" "$place"
}

look_units() { # UNIT...
	shown=$(patiently 10 systemctl show -p Id,LoadState,ActiveState,SubState,NRestarts,InactiveExitTimestampMonotonic,TimeoutStartUSec -- "$@" 2>&1)
	code=$?
	printf 'uptime %s\n\n%s\n\n' "${uptime:-0}" "$shown"
	case $shown in *NRestarts=[3-9]* | *NRestarts=[12][0-9]*) # that number counts since the last start, which may be a year ago
		for unit; do
			printf 'restarts %s %s\n' "$unit" "$(timeout -k 1 5 journalctl -q -b --since -10min -o cat "UNIT=$(real_unit "$unit")" \
				MESSAGE_ID=5eb03494b6584870a536b337290809b3 2>/dev/null | grep -c .)" # systemd's "Scheduled restart job"
		done ;;
	esac
	printf 'code %s\n' $code
}

real_unit() { # UNIT: its own name, if this one is an alias
	for folder in /etc/systemd/system /lib/systemd/system /usr/lib/systemd/system; do
		[ -L "$folder/$1" ] && target=$(readlink -f "$folder/$1") || continue
		case $target in /dev/null | *@.*) ;; *) printf '%s' "${target##*/}"; return ;; esac
	done
	printf '%s' "$1"
}

other_starters() { # UNIT...: adds to $more_units the links by which a boot starts them under another name, or by a socket, a timer or a path
	for unit; do
		real=$unit
		[ ! -L "/etc/systemd/system/$unit" ] && [ ! -L "/lib/systemd/system/$unit" ] && [ ! -L "/usr/lib/systemd/system/$unit" ] ||
			real=$(real_unit "$unit")
		starters=''
		[ "$real" = "$unit" ] || starters=$real
		case $real in *.service) starters="$starters ${real%.*}.socket ${real%.*}.timer ${real%.*}.path" ;; esac
		for starter in $starters; do
			for link in /etc/systemd/system/*.wants/"$starter"; do [ ! -L "$link" ] || more_units="$more_units $link"; done
		done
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
	real_place "$3"
	! mounted_at "$place" || printf 'mounted %s %s %s\n' "$fs_type" "$source" "$fs_options"
	look_seal "$3"
	[ "$sealed$source" != no ] || unsealed=$3
	case $source in "/dev/drbd$1" | /dev/mapper/*) is_suspended "$1" || mount_health "$place" "$source"; return 0 ;; esac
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

look_seal() { # MOUNT, after `mounted_at`: what a mount covers cannot be changed, so there the record is enough
	sealed=no
	[ ! -r $SEALED_FILE ] || while read -r path state; do [ "$path" != "$1" ] || sealed=$state; done <$SEALED_FILE
	if [ -z "$source" ] && [ "$sealed" = yes ]; then
		flags=$(patiently 5 lsattr -d "$place" 2>/dev/null)
		case ${flags%% *} in *i*) ;; *) sealed=no ;; esac
	fi
	printf 'sealed %s\n' "$sealed"
}

has_it() { # MINOR: DRBD has a disk for it, here or on the other node
	[ -r "/sys/class/block/drbd$1/size" ] && read -r sectors <"/sys/class/block/drbd$1/size" && [ "$sectors" != 0 ]
}

look_address() { # ADDRESS INTERFACE: where this node has it, or could have it
	link_of "$1" "$2" || return 0
	[ -z "$held" ] || printf '%s\n' "$held" | while read -r _ on _ prefix flags; do printf 'address %s %s %s\n' "$prefix" "$on" "$flags"; done
	[ -z "$held" ] || [ ! -s "/run/orchestrate.added.$1" ] || { printf 'added '; first "/run/orchestrate.added.$1"; }
	[ -z "$held" ] || unit_runs "orchestrate-connections-$1" || ! { have systemd-run && have python3; } || printf 'unrecorded\n'
	[ -e "/sys/class/net/$device" ] || return 0
	printf 'interface %s\n' "$device"
	! lacks_carrier "$device" || printf 'no-carrier %s\n' "$device"
	[ -z "${brief:-}" ] || return 0
	look_networkd "$device"
	case $1 in *:*) family=ipv6 socket="[$1]" ;; *) family=ipv4 socket=$1; look_announcing "$device" ;; esac
	if [ -n "$held" ] && have ss && ! setting_is "$family/ip_nonlocal_bind" 1 && [ -n "$(ss -Hltn src "$socket" 2>/dev/null)" ]; then
		printf 'bound\n'
	fi
}

setting_is() { # PATH DIGIT: dash reads byte by byte, and a sysctl ends after the first read: `read` fails although it has the digit
	setting=''
	[ ! -r "/proc/sys/net/$1" ] || read -r setting <"/proc/sys/net/$1"
	[ "$setting" = "$2" ]
}

look_announcing() { # INTERFACE: without arping the kernel announces the address, but with this setting it names the node's own (ip-sysctl)
	have arping || ! { setting_is ipv4/conf/all/arp_announce 2 || setting_is "ipv4/conf/$1/arp_announce" 2; } || printf 'unannounced\n'
}

look_networkd() { # INTERFACE: systemd-networkd drops addresses that are not its own when it configures it anew (systemd.network(5))
	[ -r "/sys/class/net/$1/ifindex" ] && read -r index <"/sys/class/net/$1/ifindex" && [ -r "/run/systemd/netif/links/$index" ] || return 0
	network=''
	while read -r line; do case $line in NETWORK_FILE=*) network=${line#*=} ;; esac; done <"/run/systemd/netif/links/$index"
	[ -z "$network" ] || grep -qsE '^ *KeepConfiguration *= *(yes|true|on|1|static)' "$network" "/etc/systemd/network/${network##*/}.d/"*.conf \
		"/run/systemd/network/${network##*/}.d/"*.conf || printf 'networkd %s\n' "${network##*/}"
}
