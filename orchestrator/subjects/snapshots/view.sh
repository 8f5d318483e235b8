# A backup: a short freeze on the Primary, and a snapshot below DRBD on one node.
# The caller sets $resource, $token (who asks), $patience (seconds), $views: lines "KEY DISK", one for each volume,
# and $pool_limit: the percentage at which a thin pool counts as full.
# A guard on each node undoes everything if the caller has not renewed for $patience seconds, or if the process has ended that it was left to.
# Needs: subjects/disk/snapshots.sh subjects/snapshots/freeze.sh subjects/splitbrain/files.sh
export LVM_SUPPRESS_FD_WARNINGS=1 LC_ALL=C
notes=$ROOM/backup-notes/$resource files=$ROOM/backup/$resource tag=orchestrate-backup-$resource

is_ours() { [ -r "$notes/token" ] && read -r owner <"$notes/token" && [ "$owner" = "$token" ]; } # sets $owner
is_renewed() {
	local last since
	if [ -r "$notes/keeper" ] && read -r last since <"$notes/keeper"; then start_of "$last" && [ "$clock" = "$since" ]; return; fi
	seconds
	[ -r "$notes/renewed" ] && read -r last <"$notes/renewed" && [ $((clock - last)) -lt "$patience" ]
}
start_of() { # PID, into $clock: fails if the process has ended
	local fields
	[ -r "/proc/$1/stat" ] && read -r fields <"/proc/$1/stat" || return
	# shellcheck disable=SC2086 # its fields
	set -- ${fields##*) }
	[ "$1" != Z ] && clock=${20}
}
leave_to() { # PID. On stdin: the script with which that process asks `is_valid`
	still_ours && cat >"$notes/is-valid" || return
	start_of "$1" || { printf 'the process %s has ended\n' "$1" >&2; return 1; }
	printf '%s %s\n' "$1" "$clock" >"$notes/keeper.new" && mv "$notes/keeper.new" "$notes/keeper"
}
still_ours() { is_ours || { printf 'the backup was given up here, because it was not renewed\n' >&2; return 1; }; }
renew() { is_ours && seconds && printf '%s\n' "$clock" >"$notes/renewed.$$" && mv "$notes/renewed.$$" "$notes/renewed"; } # two may run at once

alone() { # FUNCTION ARGS...: one at a time
	mkdir -p "$ROOM/backup-notes" "$ROOM/backup" && chmod 700 "$ROOM/backup-notes" "$ROOM/backup" || return
	{ flock -w 120 7 && "$@" 7>&-; } 7>"$notes.lock"
}

begin() { # OVER: a token whose process has ended. On stdin: the script of the guard
	if [ -r "$notes/token" ] && { { ! is_ours && [ "$owner" != "$1" ]; } || [ -e "$notes/keeper" ]; } && is_renewed; then
		printf 'busy %s\n' "$owner"
		return
	fi
	remove && mkdir "$notes" && cat >"$notes/guard" && printf '%s\n' "$token" >"$notes/token" && renew || return
	setsid sh "$notes/guard" </dev/null >/dev/null 2>&1 &
}

guard() {
	cd / || return
	while is_ours; do
		is_renewed || alone end || sleep 10
		if pool_is_full; then printf '%s\n' "$token" >"$notes.full"; alone end || sleep 10; fi
		sleep 1
	done
}

pool_is_full() { # a full pool would stop the copy, too. Device mapper is asked, because lvs reads every disk
	[ -r "$notes/pools" ] || return
	[ ! -e "$notes/give-way" ] || return 0 # the guard of the versions needs the room
	while read -r pool; do dmsetup status --noflush "$pool-tpool"; done <"$notes/pools" | awk -F '[ /]' -v most="$pool_limit" '
		$6 > 0 && (100 * $5 >= most * $6 || 100 * $7 >= most * $8) { full = 1 }
		END { exit !full }'
}

end() { ! is_ours || remove; }

remove() { # whatever a backup of this resource has left, also before a boot
	local where key disk
	thaw >/dev/null
	stop_command
	for where in $(below "$files"); do
		case $where in "$files" | "$files"/*) umount "$where" || return ;; esac
	done
	while read -r key disk; do
		[ ! -d "$ROOM/view-$key" ] || close "$key" "$disk" </dev/null || return
	done <<-END
	$views
	END
	remove_snapshots || return
	rm -rf --one-file-system "$files" "$notes"
}

stop_command() { # and all that it has started, known by their environment
	local signal found process
	for signal in TERM 0 0 0 0 0 KILL 0 0; do
		found=$(grep -lsxzF "ORCHESTRATE_BACKUP=$files" /proc/[0-9]*/environ | cut -d/ -f3)
		[ -n "$found" ] || return 0
		for process in $found; do kill -s "$signal" "$process" 2>/dev/null; done
		sleep 0.5
	done
}

# -- on the node with the snapshot -------------------------------------------------------------------------------------
watch_pool() { pool_device "$1" >>"$notes/pools.planned" && pool_use "$1"; } # GROUP/POOL

take() { # as `take_snapshots`
	still_ours && take_snapshots "$@" || return
	[ ! -e "$notes/pools.planned" ] || mv "$notes/pools.planned" "$notes/pools"
}

activate_thin() { still_ours && activate_thin_snapshots; } # after the thaw, so that clients do not wait for udev

show() { # [MOUNT FOLDER]...: the mounts of the views, in one folder
	local key
	still_ours || return
	while read -r key _; do chmod 700 "$ROOM/view-$key" || return; done <<-END
	$views
	END
	while [ $# -ge 2 ]; do
		mkdir -p "$files/$2" && mount --bind "$1" "$files/$2" || return
		shift 2
	done
}

fullness() { still_ours && use_of_snapshots; }

is_valid() { # COUNT: so many snapshots are there, and none has overflowed
	[ "$(fullness | grep -c '^ *[sV]...a')" = "$1" ]
}

ended_by_full_pool() { ! grep -qsxF -e "$token" "$notes.full" || printf 'yes\n'; }
