# What a blank server has, and what it lacks. Reads only.
# Needs: subjects/disk/look.sh

sudo_asks() { [ -n "${SUDO_USER:-}" ] && ! runuser -u "$SUDO_USER" -- sudo -k -n sh -c : >/dev/null 2>&1; }

# A program is there as soon as its package is unpacked. An installation that somebody else began is left to them.
is_broken_off() { [ -s "$INSTALLING_FILE" ] && [ -n "$(dpkg --audit)" ]; }

look_preparation() { # PROGRAMS ON-NODES SUDO-USER DISKS GROUP VOLUME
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
	elif [ -n "$4" ]; then
		look_blank_disks "$5" "$4"
	fi
	say end "$uptime"
}

look_blank_disks() { # GROUP DISKS: says nothing if they have that group, which may only be inactive
	local path
	for path in $2; do [ "$(group_on_disk "$path")" != "$1" ] || return 0; done
	for path in $2; do
		say disk-kib "$path"; kib_of_device "$path"
		is_unfinished "$path" "$1" && continue
		say disk-unfit "$path"; why_disk_is_used "$path"
		say about "$path"; describe_disk "$path"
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
	say groups; list_groups
	say addresses; ip -o address show up scope global
	look_cards /sys/class/net
	say sshd; sshd -T 2>/dev/null | grep -i '^listenaddress '
	say bmc
	if [ -e /dev/ipmi0 ] || [ -e /sys/firmware/dmi/entries/38-0 ]; then echo present; ! have ipmitool || timeout 15 ipmitool lan print; fi
	say virtual; systemd-detect-virt --vm 2>/dev/null
	say watchdog; cat /sys/class/watchdog/*/identity 2>/dev/null
	say end "$uptime"
}
