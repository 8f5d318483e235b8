# What a blank server has, and what it lacks. Reads only.
UNFINISHED=orchestrate-unfinished # the tag of a volume group whose volume is still to be made

why_disk_is_used() { # DISK: prints nothing for an unused one
	[ -b "$1" ] || { echo 'does not exist'; return; }
	[ "$(blockdev --getro "$1" 2>&1)" = 0 ] || { echo 'cannot be written'; return; }
	signatures=$(wipefs --noheadings -O TYPE "$1" 2>&1) || { printf 'cannot be read: %s\n' "${signatures##*: }"; return; }
	[ -z "$signatures" ] || { echo 'has data:' "$(printf '%s\n' "$signatures" | sort -u | xargs)"; return; }
	[ "$(lsblk -nro NAME,MOUNTPOINT "$1" | wc -w)" = 1 ] || { echo 'is in use'; return; }
	programs=$(programs_that_keep_open "$(readlink -f "$1")")
	[ -z "$programs" ] || printf 'is in use by %s\n' "$programs"
}

programs_that_keep_open() { # DEVICE: blkid, pvs and smartd open each disk for a moment, which is no use of it
	[ -n "$(programs_with_open "$1")" ] || return 0
	sleep 2 # a scan has gone on to the next disk by then
	programs_with_open "$1"
}

programs_with_open() { # DEVICE: as a virtual machine or a loop device has it. udev and multipathd open every disk
	{
		find /proc/[0-9]*/fd -maxdepth 1 -lname "$1" | while IFS=/ read -r _ _ pid _; do cat "/proc/$pid/comm"; done
		grep -lxF "$1" /sys/block/loop*/loop/backing_file | cut -d/ -f4
	} 2>/dev/null | grep -vE 'udev|^multipathd$' | sort -u | paste -sd ' '
}

describe_disk() { # DISK: its make, and whether it is blank. A closed encrypted disk or a raw archive has no signature
	lsblk -dnP -o MODEL,TRAN,RM "$1"
	resolve "$1"
	look_contents "$disk" 0 "$sys"
}

group_on_disk() { pvs --devices "$1" --noheadings -o vg_name,vg_tags 2>/dev/null | xargs; } # DISK: its name and its tags
is_unfinished() { [ "$(group_on_disk "$1")" = "$2 $UNFINISHED" ]; } # DISK GROUP
kib_of_device() { echo $(($(blockdev --getsz "$1" 2>/dev/null || echo 0) / 2)); }
sudo_asks() { [ -n "${SUDO_USER:-}" ] && ! runuser -u "$SUDO_USER" -- sudo -k -n sh -c : >/dev/null 2>&1; }

# A program is there as soon as its package is unpacked. An installation that somebody else began is left to them.
is_broken_off() { [ -s "$INSTALLING_FILE" ] && [ -n "$(dpkg --audit)" ]; }

look_preparation() { # PROGRAMS ON-NODES SUDO-USER DISK GROUP VOLUME
	look_node
	look_stack "$1" ''
	say broken-off
	if [ -n "$1" ] && is_broken_off; then head -n 1 "$INSTALLING_FILE"; fi
	say python
	[ "$2" = no ] || find_python || printf '%s\n' "$python_lacks"
	say sudo
	if [ "$3" = "${SUDO_USER:-}" ] && sudo_asks; then printf '%s\n' "$SUDO_USER"; fi
	if [ -b "$6" ]; then
		say volume-kib; kib_of_device "$6"
	elif [ -n "$4" ] && [ "$(group_on_disk "$4")" != "$5" ]; then # a finished group may only be inactive
		say disk-kib; kib_of_device "$4"
		say disk-unfit; is_unfinished "$4" "$5" || why_disk_is_used "$4"
		is_unfinished "$4" "$5" || { say about "$4"; describe_disk "$4"; }
	fi
	say end "$uptime"
}

whole_disks() { # of each: DEVICE BYTES SECTOR
	lsblk -bnrpo NAME,TYPE,SIZE,LOG-SEC | sort -u | while read -r device type rest; do
		case $type:${device##*/} in *:zram* | *:ram* | *:drbd* | *:nbd*) ;; disk:* | raid*:* | mpath:*) printf '%s %s\n' "$device" "$rest" ;; esac
	done
}

look_cards() { # FOLDER: of the kernel's network devices
	say speeds; grep -sH '' "$1"/*/speed
	say tunnels; grep -sHvxE '1|32' "$1"/*/type; grep -sH '' "$1"/*/tun_flags # neither Ethernet nor InfiniBand, or a program's
}

look_hardware() {
	look_node
	say login; printf '%s\n' "${SUDO_USER:-$(id -un)}"
	say disks
	whole_disks | while read -r device bytes sector; do
		printf '%s\t' "$device" "$bytes" "$sector" "$(udevadm info -r -q symlink "$device" 2>/dev/null)"
		printf '%s\n' "$(why_disk_is_used "$device")"
	done
	whole_disks | while read -r device _; do say about "$device"; describe_disk "$device"; done
	say groups; ! have vgs || vgs --noheadings -o vg_name
	say addresses; ip -o address show up scope global
	look_cards /sys/class/net
	say sshd; sshd -T 2>/dev/null | grep -i '^listenaddress '
	say bmc
	if [ -e /dev/ipmi0 ] || [ -e /sys/firmware/dmi/entries/38-0 ]; then echo present; ! have ipmitool || timeout 15 ipmitool lan print; fi
	say virtual; systemd-detect-virt --vm 2>/dev/null
	say watchdog; cat /sys/class/watchdog/*/identity 2>/dev/null
	say end "$uptime"
}
