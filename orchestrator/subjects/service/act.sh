# Starting and stopping the layers of a service. The looks say what came of it.
# Needs: layers/act.sh layers/look.sh layers/mount_point.sh node/look.sh node/smb_listeners.sh subjects/service/act_mount.sh subjects/service/look.sh subjects/service/look_mount.sh
first_naps='0.02 0.02 0.02 0.02 0.02' # of `while_writing`: clients wait for a mount, which mostly takes no longer
run_again() { local name; for name; do rm -f "$OFF_FILE.$name"; done; } # NODE...: they are not off any more
make_file_system() { # MINOR TYPE SECTOR-BYTES: only over nothing
	local seen sectors
	at_primary "$1" || return
	seen=$(signature "/dev/drbd$1"; first_mib "/dev/drbd$1")
	[ "$seen" = blank ] || { printf '/dev/drbd%s is no longer blank: %s\n' "$1" "$seen"; return 76; }
	sectors=$(blockdev --getsz "/dev/drbd$1") && format_device "/dev/drbd$1" "$2" "$sectors" "$3"
}

# DEVICE TYPE SECTORS SECTOR-BYTES: clients wait for this, beside the first resync, so nothing is discarded. From 1 TiB on, mkfs would also
# zero a journal of up to 2 GiB. ext4 would write to one place in every 2 GiB, and each place costs an update of DRBD's activity log: -G makes
# that 32 GiB. SECTOR-BYTES is the largest of all nodes, because mkfs sees only this node's.
format_device() {
	local mkfs_options='' if_large='' if_wide=''
	case $2 in
	ext4) mkfs_options='-E nodiscard,lazy_itable_init=1' if_large='-G 256 -J size=256' if_wide="-b $4" ;;
	xfs) mkfs_options=-K if_large='-l size=256m' if_wide="-s size=$4" ;;
	btrfs) mkfs_options=-K if_large='' if_wide='' ;;
	esac
	[ "$3" -lt 2147483648 ] || mkfs_options="$mkfs_options $if_large"
	[ "$4" = 512 ] || mkfs_options="$mkfs_options $if_wide"
	# shellcheck disable=SC2086 # several words
	"mkfs.$2" -q $mkfs_options "$1"
}

activate_group() { # MINOR VG DEVICE: all its volumes. DEVICE has to be there afterwards
	at_primary "$1" || return
	change_group "$1" '' -ay "$2" >/dev/null 2>&1 && [ -e "$3" ] && has_volumes "$1" && return
	claim_group "$1" "$2" || return
	[ -e "$3" ] || { printf 'volume group %s is active, and there is no %s\n' "$2" "$3"; return 1; }
}
has_volumes() { [ -n "$(look_volumes "drbd$1")" ]; } # MINOR
deactivate_group() { change_group "$1" "$(foreign_ids "$1" "$2")" -an "$2"; } # MINOR VG: LVM names the volume that is in use

# MINOR VG: Pacemaker keeps a group from the other node by its system ID, or by a volume_list and a tag (lvmsystemid(7), lvm.conf(5)).
# Here DRBD's role does that, so the group gets this node's ID, and the list does not count.
claim_group() {
	local foreign
	foreign=$(foreign_ids "$1" "$2")
	case $foreign in *extra_system_ids*) change_group "$1" "$foreign" -y --systemid "$(own_id)" "$2" || return ;; esac
	change_group "$1" "$foreign activation { volume_list = [ \"$2\" ] }" -ay "$2"
}
foreign_ids() { # MINOR VG: the setting that lets this node use the group, if it has a system ID
	local owner
	owner=$(on_device "$1" 'global { system_id_source = "uname" }' vgs --foreign --noheadings -o systemid "$2" 2>/dev/null | tr -d ' ')
	[ -n "$owner" ] || return 0
	if [ -n "$(own_id)" ]; then printf 'local { extra_system_ids = [ "%s" ] }' "$owner"
	else printf 'global { system_id_source = "lvmlocal" } local { system_id = "%s" }' "$owner"; fi # without an ID, LVM allows no extra one
}
own_id() { lvm systemid 2>/dev/null | while read -r _ _ id; do printf '%s' "$id"; done; }
change_group() { local minor="$1" settings="$2"; shift 2; on_device "$minor" "$settings" vgchange "$@"; } # MINOR SETTINGS ARGUMENT...

on_device() { # MINOR SETTINGS TOOL ARGUMENT...: LVM sees only DRBD's device, and never the same group on the disk below it
	local drbd settings tool code only
	drbd=/dev/drbd$1 settings=$2 tool=$3
	shift 3
	if [ -n "$settings" ]; then "$tool" --devices "$drbd" --config "$settings" "$@"; else "$tool" --devices "$drbd" "$@"; fi 2>/run/orchestrate.$$.lvm
	code=$?
	[ $code = 3 ] || copy /run/orchestrate.$$.lvm >&2
	rm -f /run/orchestrate.$$.lvm
	[ $code = 3 ] || return $code
	only="[ \"a|^$drbd\$|\", \"r|.*|\" ]" # 3: a wrong command line. Before 2.03.12 it knows no --devices
	"$tool" --config "devices { filter = $only global_filter = $only }${settings:+ $settings}" "$@"
}

mount_service() { # MINOR MOUNT OPTIONS DEVICE. With _netdev, a shutdown unmounts it while DRBD still has its network (systemd.mount(5))
	local options="$3"
	forget_prepared "$2"
	at_primary "$1" && real_place "$2" && mkdir -p "$place" || return
	case ,$options in *,commit=1) # XFS has no such timer, and would refuse the mount
		case $(blkid -p -o value -s TYPE "$4") in ext3 | ext4 | btrfs) ;; *) options=${options%commit=1}dirsync ;; esac ;;
	esac
	case $options in *usrquota*) # btrfs would refuse that
		case $(blkid -p -o value -s TYPE "$4") in btrfs) options=$(printf %s "$options" | sed s/usrquota/defaults/) ;; esac ;;
	esac
	while_writing "$4" 200 mount -o "$options,_netdev" "$4" "$place"
}

# If the arbiter has a guard, that arms the watchdog only on a Primary, and has its pid in $UNARMED_FILE until then.
await_watchdog() {
	local guard
	{ [ -e $UNARMED_FILE ] && read -r guard <$UNARMED_FILE && kill -s URG "$guard"; } 2>/dev/null || return 0
	await 10 test ! -e $UNARMED_FILE >/dev/null && return
	systemctl kill -s KILL orchestrate-guard # it is stuck, and systemd starts it again
	await 20 test ! -e $UNARMED_FILE >/dev/null || { printf 'the guard has not armed the watchdog. See: journalctl -u orchestrate-guard\n'; return 1; }
}

start_units() { # DEVICE MOUNT UNIT...: each has started before the next one begins
	local unit
	[ "$2" = - ] || { real_place "$2"; mounted_at "$place" && [ "$source" = "$1" ]; } || { printf '%s is not mounted on %s\n' "$1" "$2"; return 76; }
	# systemd makes /run/nologin early in a shutdown, so that a start needs no further question otherwise
	[ ! -e /run/nologin ] || [ "$(timeout -k 1 10 systemctl is-system-running)" != stopping ] || { printf 'this node is shutting down\n'; return 76; }
	shift 2
	await_watchdog || return
	for unit; do service start "$unit" || return; done
}
stop_units() { # MOUNT UNIT...: the last one first. Whoever else uses MOUNT keeps them running
	local unit
	flush_service "$1" && nobody_in "$@" || return
	shift
	for unit in $(reversed "$@"); do service stop "$unit" || return; done
}
force_units() { # UNIT...: as stop_units, but a mount unit that is busy loses its users
	local unit busy
	for unit in $(reversed "$@"); do
		service stop "$unit" && continue
		case $unit in *.mount) busy=$(systemctl show -p Where --value -- "$unit") && [ "${busy:-/}" != / ] || return ;; *) return 1 ;; esac
		end_processes KILL "$(processes_in "$busy")"
		await 5 systemctl stop "$unit" || return
	done
}
reversed() { local order='' word; for word; do order="$word $order"; done; printf '%s' "$order"; }

add_address() { # ADDRESS/PREFIX INTERFACE UNIT...: clients find them all
	local address="$1" device="$2" unit added smbd_unit=''
	shift 2
	for unit; do
		unit_runs "${unit%.service}" || systemctl -q is-active "$unit" || { printf '%s does not run\n' "$unit"; return 76; }
		case $unit in smbd.service | smb.service) smbd_unit=$unit ;; esac
	done
	set -- "$address"
	[ "$device" != - ] || device_to "${1%/*}" || { printf 'no interface of this node is in the network of %s\n' "$1"; return 1; }
	! lacks_carrier "$device" || { printf '%s has no carrier: check its cable and its switch\n' "$device"; return 1; }
	case $(ip -o addr show to "${1%/*}") in
	*dadfailed*) remove_address "${1%/*}" - || return ;; # it stays failed, also when the other node has let go of it
	?*) return 0 ;;
	esac
	await_watchdog || return
	read -r added _ </proc/uptime
	printf '%s\n' "$added" >"/run/orchestrate.added.${1%/*}" # for the history only, so a failure does not stop the service
	case $1 in
	*:*) # the kernel itself tells the neighbours, once it has seen that nobody else has the address
		printf 1 >"/proc/sys/net/ipv6/conf/$device/ndisc_notify"
		ip addr add "$1" dev "$device" && await 5 is_settled "${1%/*}" && rebind_smbd "$smbd_unit" ;;
	*) ip addr add "$1" brd + dev "$device" && rebind_smbd "$smbd_unit" && tell_neighbours "${1%/*}" "$device" ;;
	esac
}
rebind_smbd() { # UNIT, or "" for none. With `bind interfaces only`, smbd listens only at the addresses that were there at its start
	[ -n "$1" ] && smb_port_is_bound || return 0
	service stop "$1" && service start "$1" && await 30 smb_port_is_bound
}
is_settled() { case $(ip -o addr show to "$1") in *tentative*) return 1 ;; esac; }

remove_address() { # ADDRESS MOUNT UNIT...: whoever else uses MOUNT keeps it here
	local leaving="$1"
	shift
	flush_service "$1" && nobody_in "$@" || return
	ip -o addr show to "$leaving" | while read -r _ interface _ prefix _; do
		promote=/proc/sys/net/ipv4/conf/$interface/promote_secondaries # or later addresses of its network would go with it
		[ ! -e "$promote" ] || printf 1 >"$promote"
		ip addr del "$prefix" dev "$interface" || return
	done
}

# ADDRESS INTERFACE: whoever knows the address is told where it is now. `arping` sends what is meant for that. Without it a question from the
# address does: everybody hears a question about a neighbour that is not known, and takes over where the one who asks is (RFC 826).
tell_neighbours() {
	local from last neighbour
	if have arping; then
		case $(arping -V 2>&1) in *iputils*) from=-s ;; *) from=-S ;; esac # Debian's package `arping` is another program
		arping -q -U -c 3 -I "$2" $from "$1" "$1" >/dev/null 2>&1 </dev/null &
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
