# Who has a DRBD device open. Asked only where DRBD has refused to make it Secondary.
# Needs: drbd/look_disk.sh drbd/steps.sh
who_has() { # NAME MINOR: mounts, devices and processes, each with what ends its use
	local mounts='' others='' users='' kind user where
	each users_of "$@"
	while read -r kind user; do
		case $kind$user in
		usermount:*) mounts="${user#mount:} $mounts" ;; # the last mount may be below an earlier one
		user?*) others="$others; $user stands on it" ;;
		esac
	done <<-END
	$users
	END
	[ ! -d /proc/self/fd ] || each openers "$@"
	for where in $mounts; do printf '%s is mounted. To end that, on this node: umount %s\n' "$where" "$where"; done
	[ -z "$others" ] || printf '%s\n' "${others#; }. Stop that on this node first"
	[ -n "$mounts$others" ] || printf 'Something in the kernel has %s open: a loop device, swap or an iSCSI target. Stop that on this node first\n' "$1"
}

users_of() { # NAME MINOR: adds to $users
	users="$users$(look_users "$2")
"
}

openers() { # NAME MINOR: adds processes to $others; the links of /proc are read, and no file that they lead to
	local links line process='' called
	links=$(ls -l /proc/[0-9]*/fd 2>/dev/null)
	while read -r line; do
		case $line in
		/proc/*/fd:) process=${line%/fd:} ;;
		*" -> /dev/drbd$2")
			called='?'
			[ -r "$process/comm" ] && read -r called <"$process/comm"
			case $others in *"process ${process#/proc/} "*) ;; *) others="$others; process ${process#/proc/} ($called) has it open" ;; esac ;;
		esac
	done <<-END
	$links
	END
}
