# The installed kernels, the DRBD of each, and what the boot loader says of them. Reads only.
# Needs: node/look.sh
look_next_kernel() { # ROOT: "" on a node
	read -r running <"$1/proc/sys/kernel/osrelease"
	say running "$running"
	[ ! -r "$1/proc/drbd" ] || first "$1/proc/drbd"
	have modinfo || return
	say module "$running"
	module_version
	for image in "$1"/boot/vmlinuz-* "$1"/boot/vmlinux-* "$1"/boot/Image-*; do
		[ -e "$image" ] || continue
		release=${image##*/} release=${release#*-}
		case $release in 0-rescue-* | *.old | *.gz | *.xz | [!0-9]*) continue ;; esac
		say installed "$release"
		module_version -k "$release"
	done
	say chosen # by a tool that knows the boot loader; the first line that names a kernel counts
	for pin in "$1/etc/kernel/next-boot-pin" "$1/etc/kernel/proxmox-boot-pin"; do [ ! -r "$pin" ] || copy "$pin"; done
	! have grubby || timeout -k 1 10 grubby --default-kernel 2>/dev/null
	for folder in "$1/boot/grub" "$1/boot/grub2"; do
		[ -r "$folder/grub.cfg" ] || continue
		say grub-menu # no other line, and no option of a kernel: they may hold passwords
		awk '$1 ~ /^linux(16|efi)?$/ { print "linux", $2 } $1 ~ /^(menuentry|submenu|function|})$/ || /^[ \t]*set default=/' "$folder/grub.cfg"
		say grub-variables
		[ ! -r "$folder/grubenv" ] || grep -E '^(saved|next)_entry=' "$folder/grubenv"
	done
	read -r uptime _ </proc/uptime
	say end "$uptime"
}

module_version() { # OPTIONS...: of modinfo
	if said=$(modinfo "$@" -F version drbd 2>/dev/null); then printf 'has %s\n' "$said"; else printf 'lacks\n'; fi
}
