# Which supervisor watches this node. Its follower holds a lock on "watching" and has written HOLDER PID WHO into it. The
# supervisor itself renews "watching.alive", HOLDER UPTIME DIGEST, so that the lock of a machine that has vanished runs out.
# A second line there is about its alarms: CHECKSUM JSON.

watcher_now() { # into $watcher, $watcher_pid, $watcher_who, $watcher_digest, $watcher_alarms, and $watcher_age: seconds since its last sign of life
	watcher='' watcher_pid='' watcher_who='' watcher_digest=- watcher_age=- signer='' signed='' watcher_alarms='' noted_alarms=''
	[ -r "$WATCHING_FILE" ] && read -r watcher watcher_pid watcher_who <"$WATCHING_FILE"
	[ -r "$WATCHING_FILE.alive" ] && { read -r signer signed signed_for; read -r watcher_alarms noted_alarms; } <"$WATCHING_FILE.alive"
	[ -n "$watcher" ] && [ "$signer" = "$watcher" ] || return 0 # a version that gives no signs: its age stays "-"
	case $signed in '' | *[!0-9]*) return 0 ;; esac
	read -r since_boot _ </proc/uptime
	watcher_age=$((${since_boot%.*} - signed)) watcher_digest=${signed_for:--}
}

look_watcher() { # prints HOLDER AGE DIGEST WHO and its own alarms, if a follower holds the lock
	printf '\n==watcher\n'
	watcher_now
	[ -n "$watcher" ] && [ -r "/proc/$watcher_pid/stat" ] || return 0
	if [ "$watcher_age" = - ] && { flock -n 7 && flock -u 7; } 7<"$WATCHING_FILE"; then return 0; fi # another process has that number by now
	printf '%s %s %s %s\n' "$watcher" "$watcher_age" "$watcher_digest" "$watcher_who"
	[ "$watcher_age" = - ] || [ "${noted_alarms:-[]}" = '[]' ] || printf '%s\n' "$noted_alarms"
}
