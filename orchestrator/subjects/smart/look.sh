# The block devices below the data and the system, down to the physical disks. It starts no process, and wakes no disk.
show_disks() { # ROOT DISK...: ROOT is "" on a node
	local root="$1" shown=' ' path number where rest uptime
	shift
	for path; do show_top data "$root$path"; done
	while read -r _ _ number _ where rest; do
		case $where in / | /boot | /boot/efi | /usr | /var) ;; *) continue ;; esac
		rest=${rest#* - * } # the source: btrfs has no device number
		show_top system "$root/sys/dev/block/$number" || show_top system "$root${rest%% *}"
	done <"$root/proc/self/mountinfo"
	if command -v smartctl >/dev/null; then echo '==smartctl'; fi
	read -r uptime _ <"$root/proc/uptime" && printf '==end %s\n' "$uptime"
}

show_top() { # USE PATH: of a device, or of its folder in sysfs
	local folder
	for folder in "$root"/sys/class/block/*; do
		[ "$2" -ef "$folder" ] || [ "$2" -ef "$root/dev/${folder##*/}" ] || continue
		printf '==top %s %s\n' "$1" "${folder##*/}"
		show_device "${folder##*/}"
		return 0
	done
	return 1
}

show_device() { # NAME
	local at="$root/sys/class/block/$1" below='' one
	case $shown in *" $1 "*) return ;; esac
	shown="$shown$1 "
	[ -e "$at/uevent" ] || return 0
	printf '==device %s\n' "$1"
	for one in "$at"/slaves/*; do [ ! -e "$one" ] || below="$below ${one##*/}"; done
	if [ -e "$at/partition" ]; then
		for one in "$root"/sys/block/*/"$1"; do one=${one%/*}; below=${one##*/}; done
	fi
	printf 'below=%s\n' "$below"
	show_values "$at" md/level md/raid_disks md/degraded md/sync_action
	for one in "$at"/md/dev-*/state; do show_values "$at" "${one#"$at"/}"; done
	[ -n "$below" ] || show_physical_disk "$at"
	for one in $below; do show_device "$one"; done
}

show_physical_disk() { # FOLDER
	local number line
	show_values "$1" diskseq serial device/vendor device/model device/serial device/power/runtime_status
	if [ -r "$1/dev" ] && read -r number <"$1/dev" && [ -r "$root/run/udev/data/b$number" ]; then
		while read -r line; do
			case $line in E:ID_MODEL=* | E:ID_SERIAL_SHORT=*) printf '%s\n' "${line#E:}" ;; esac
		done <"$root/run/udev/data/b$number"
	fi
	if [ -r "$root$SMART_DIR/${1##*/}" ] && read -r line <"$root$SMART_DIR/${1##*/}"; then printf 'record=%s\n' "$line"; fi
}

show_values() { # FOLDER FILE...: the first line of each one that is there
	local folder="$1" file value
	shift
	for file; do
		value=''
		[ ! -r "$folder/$file" ] || read -r value 2>/dev/null <"$folder/$file"
		[ -z "$value" ] || printf '%s=%s\n' "$file" "$value"
	done
}
