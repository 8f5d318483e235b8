# What both layouts do with a mount point: unmount it, name who uses it, and protect it while it is empty.
# Only /proc is read to find the users, and no file of the mount, which may be frozen.
# Needs: layers/act.sh
unescaped() { case $1 in *\\*) printf '%b' "$(printf '%s' "$1" | sed 's/\\0*/\\0/g')" ;; *) printf '%s' "$1" ;; esac; } # of /proc/mounts

processes_in() { # PLACE...: "PID FILE" for each file that a process has open or mapped there
	for top; do
		top=$(unescaped "$top")
		find /proc/[0-9]*/cwd /proc/[0-9]*/root /proc/[0-9]*/exe /proc/[0-9]*/fd -maxdepth 1 \( -lname "$top" -o -lname "$top/*" \) -printf '%p %l\n'
		grep -sF "  $top/" /proc/[0-9]*/maps /dev/null | while read -r link _ _ _ _ file; do printf '%s %s\n' "$link" "$file"; done
	done 2>/dev/null | while read -r link file; do
		process=${link#/proc/}
		printf '%s %s\n' "${process%%/*}" "$file"
	done
}

say_users() { # FILTER: of the lines "PID FILE", each process once for which this function succeeds
	local told process file called
	told=' '
	while read -r process file; do
		case $told in *" $process "*) continue ;; esac
		told="$told$process "
		{ read -r called <"/proc/$process/comm"; } 2>/dev/null && "$1" "$process" || continue
		printf '; process %s (%s) uses %s' "$process" "$called" "$file"
	done
}
users_in() { processes_in "$@" | say_users true; } # PLACE...

# -- unmounting ----------------------------------------------------------------------------------------------------------

unmount() { # PLACE DEVICE: what was just stopped may need a moment to let go
	local hung_for words
	if await 5 is_unmounted_or_hung "$@" >/dev/null; then
		[ -n "$hung_for" ] || return 0
		say_hung "umount $1"
		return 1
	fi
	words=$(users_in "$1") words=${words#; }
	printf '%s is still in use: %s\n' "$1" "${words:-the kernel uses it: an NFS export, a loop device or a mount below it}"
	return 1
}
is_unmounted_or_hung() { unmounted "$@" || [ -n "$hung_for" ]; } # PLACE DEVICE: a second umount would only hang beside the first one
unmounted() { while_writing "$2" 200 umount "$1"; } # PLACE DEVICE: gigabytes may still have to be written to both disks

# -- the empty mount point -------------------------------------------------------------------------------------------------

seal() { # MOUNT: nothing can be written there while it is not mounted. A node that cannot do that serves all the same, and `check` says so
	local why
	if why=$(mkdir -p "$1" 2>&1 && below_mount "$1" +i 2>&1); then record_seal "$1" yes; else record_seal "$1" "cannot $(printf '%s' "$why" | tr '\n' ' ')"; fi
}
unseal() { { [ ! -d "$1" ] || below_mount "$1" -i; } && record_seal "$1" ''; } # MOUNT

below_mount() { # MOUNT +i|-i: in mounts of its own, where it can take away what covers the folder without anybody noticing
	# shellcheck disable=SC2016 # another shell reads its variables
	unshare -m --propagation private timeout -k 1 30 sh -c '
    real=$(readlink -m "$1") && set -- "$real" "$2" || exit
    while covering=$(grep -E "^[^ ]+ $(printf %s "$1" | sed "s/[.]/[.]/g")[ /]" /proc/self/mounts); do
      covering=$(printf "%s\n" "$covering" | tail -n 1 | cut -d " " -f 2)
      umount -n -c -i -l "$covering" || exit
    done
    chattr "$2" "$1" && find "$1" -xdev -mindepth 1 \( -type d -o -type f \) -exec chattr "$2" {} +' sh "$1" "$2"
}

record_seal() { # MOUNT STATE: while it is mounted, a look cannot see the folder below
	local path state
	mkdir -p "${SEALED_FILE%/*}" || return
	{
		[ ! -r $SEALED_FILE ] || while read -r path state; do [ "$path" = "$1" ] || printf '%s %s\n' "$path" "$state"; done <$SEALED_FILE
		[ -z "$2" ] || printf '%s %s\n' "$1" "$2"
	} >$SEALED_FILE.$$ && mv $SEALED_FILE.$$ $SEALED_FILE
}
