# A supervisor's probes of a service. Each one adds a few words to $sign, which change whenever a look would see something new.
# After look_mount.sh.
# Needs: subjects/service/look_mount.sh
writable_sign() { # MOUNT HUNG-SECONDS
	real_place "$1"
	mounted_at "$place" || return 0
	health=$(takes_writes "$place" "$source")
	case $health in "waits "*) if [ "${health#* }" -ge "$2" ]; then health=hung; else health=''; fi ;; esac
	sign="$sign mounted $health"
}

room_sign() { # MOUNT STEP-PERCENT [UNUSABLE-KIB]
	real_place "$1"
	mounted_at "$place" && room=$(exec stat -f -c "$ROOM_FORMAT" "$place") || return 0
	# shellcheck disable=SC2086 # six numbers
	say_used $room "${3:-}" >/dev/null
	sign="$sign used $((percent / $2))"
}

link_sign() { # ADDRESS INTERFACE
	link_of "$1" "$2" || return 0
	sign="$sign link $device${held:+ with the address}"
	! lacks_carrier "$device" || sign="$sign no-carrier"
}
