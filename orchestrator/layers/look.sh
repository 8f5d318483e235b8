# What the looks at the layers share. In the same shell as node/look.sh. No look may hang: /proc and /sys are read with builtins, tools
# run under `timeout`, and no file of a mounted GFS2 is ever touched (its locks may be waiting for a node to be fenced).
# Needs: node/look.sh node/look_managers.sh
is_number() { case $1 in ''|*[!0-9]*) return 1 ;; esac; } # dash ends the whole look at an arithmetic expression without one

running() { # UNIT, whatever it is called here; the original stack has another way
	names_of "$1"
	for each in $names; do ! unit_runs "$each" || return 0; done
	return 1
}

is_primary() { # MINOR: on 8.4 a Secondary's device is read-only. On 9 it is not, and whoever opens it makes it Primary: DRBD is asked
	if [ "$generation" != 9 ]; then
		[ -r "/sys/block/drbd$1/ro" ] && read -r ro <"/sys/block/drbd$1/ro" && [ "$ro" = 0 ]
		return
	fi
	primaries=' '
	[ "$($setup events2 --now 2>/dev/null | while read -r _ kind name rest; do
		case "$kind $rest " in
		"resource role:Primary "*) primaries="$primaries$name " ;;
		"device "*" minor:$1 "*) case $primaries in *" $name "*) printf yes ;; esac ;;
		esac
	done)" = yes ]
}

is_suspended() { # MINOR: IO is frozen: whoever reads the device waits (8.4 shows it in /proc/drbd; on 9 the limits below end it)
	[ -r /proc/drbd ] || return 1
	while read -r minor _ _ _ _ flags _; do
		[ "$minor" = "$1:" ] && case $flags in s*) return 0 ;; esac
	done </proc/drbd
	return 1
}

signature() { # DEVICE: blkid's 2 says that it knows nothing of what is there
	timeout -k 1 5 blkid -p -o export "$1" 2>/dev/null
	case $? in 0 | 2) ;; *) printf 'unread\n' ;; esac
}

first_mib() { # DEVICE
	timeout -k 1 5 cmp -s -n 1048576 "$1" /dev/zero
	case $? in 0) printf 'blank\n' ;; 1) ;; *) printf 'unread\n' ;; esac
}

look_mount_point() { # MOUNT FOLDER, while nothing is mounted there
	for entry in "$2"/* "$2"/.[!.]* "$2"/..?*; do
		[ -e "$entry" ] || [ -L "$entry" ] || continue
		list_files "$1" "$2" timeout -k 1 5 find "$2"
		return
	done
}

list_files() { # MOUNT FOLDER FIND...: the first files that a mount there hides. Empty folders do not count
	say mount-point "$1"
	printf 'folder %s\n' "$2"
	[ -z "${SUDO_USER:-}" ] || case $(timeout -k 1 5 getent passwd "$SUDO_USER") in
	*":$1"[/:]* | *":$2"[/:]*) printf 'login %s\n' "$SUDO_USER" ;;
	esac
	shift 2
	"$@" -xdev -name '*[[:cntrl:]]*' -printf 'file (a name with control characters)\n' -prune \
		-o ! -type d -printf 'file %P\n' 2>/dev/null | head -n 6
}

look_prepared() { # see once_per_mount.sh
	say prepared
	for record in "$PREPARED_DIR"/*; do [ ! -s "$record" ] || { printf '%s ' "${record##*/}"; first "$record"; }; done
}
