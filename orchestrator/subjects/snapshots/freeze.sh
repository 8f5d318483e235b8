# Freezes file systems for a moment. A GFS2 that one node freezes is frozen on all. The caller sets $notes, a folder for this freeze alone.
FREEZE_LOCK=$RUN/freeze.lock

seconds() { read -r clock _ </proc/uptime; clock=${clock%.*}; } # into $clock

# fsfreeze cannot be killed, and may freeze long after its caller has given up. So the process that freezes also thaws.
freezer() { # NUMBER MOUNT DEADLINE
	local verdict
	trap '' TERM INT
	verdict=failed
	if fsfreeze -f "$2" 2>"$notes/$1.said"; then
		: >"$notes/$1.frozen"
		until [ -e "$notes/thaw" ] || { seconds; [ "$clock" -ge "$3" ]; }; do sleep 0.05; done
		if [ -e "$notes/thaw" ]; then verdict=held; else verdict=late; fi
		fsfreeze -u "$2" 2>"$notes/$1.said" || verdict=failed # somebody else has thawed it
	fi
	printf '%s %s %s\n' "$verdict" "$2" "$(tr '\n' ' ' <"$notes/$1.said")" >"$notes/$1.new" && mv "$notes/$1.new" "$notes/$1.ended"
}

# The freezers hold the lock. This gets it when the last one has ended or was killed, and is a unit, because a whole session can be killed.
# shellcheck disable=SC2016 # for the unit's shell
thaw_after_freezers() {
	printf '%s\n' 'for note in "${0%/*}"/*.mount; do [ ! -e "$note" ] || [ -e "${note%.mount}.ended" ] || fsfreeze -u "$(cat "$note")"; done; exit 0' \
		>"$notes/after" || return
	set -- flock "$FREEZE_LOCK" sh -c "[ ! -e '$notes/after' ] || exec sh '$notes/after'"
	[ -d /run/systemd/system ] && timeout -k 1 20 systemd-run -q --collect --description='orchestrate: leaves nothing frozen' "$@" 8>&- && return
	setsid "$@" </dev/null >/dev/null 2>&1 8>&- &
}

# A node that empties its caches during the freeze of a GFS2 can block the thaw. It has a shared lock on each top folder meanwhile.
keep_caches() { # MOUNT...: the freezers inherit the lock
	local where type
	while read -r _ where type _; do
		case "$type $* " in gfs2*" $where "*) exec 6<"$where"; flock -w 120 6; return ;; esac
	done </proc/mounts
}

freeze() { # SECONDS MOUNT...: all are frozen when this returns with 0, until `thaw` or for so many seconds
	local limit="$1" where deadline number note; shift
	exec 8>"$FREEZE_LOCK"
	flock -w 120 8 || { printf 'an earlier freeze has not ended\n' >&2; return 1; }
	thaw_after_freezers || return
	keep_caches "$@" || { printf 'another program has kept a lock on %s for two minutes\n' "$*" >&2; return 1; }
	for where; do sync -f "$where"; done # most of the writing, while clients still go on
	[ -d "$notes" ] && [ ! -e "$notes/thaw" ] || { printf 'it was given up here, because it took too long\n' >&2; return 1; }
	seconds
	deadline=$((clock + limit + 1)) number=0
	read -r note _ </proc/uptime && printf '%s\n' "$note" >"$notes/began" || return
	for where; do
		number=$((number + 1))
		printf '%s\n' "$where" >"$notes/$number.mount" || return
		freezer "$number" "$where" "$deadline" </dev/null >/dev/null 2>&1 &
	done
	for note in "$notes"/*.mount; do
		until [ -e "${note%.mount}.frozen" ]; do
			[ ! -e "${note%.mount}.ended" ] || { cut -d' ' -f2- "${note%.mount}.ended" >&2; return 1; }
			seconds
			[ "$clock" -lt "$deadline" ] || { printf '%s did not freeze in %s s\n' "$(cat "$note")" "$limit" >&2; return 1; }
			sleep 0.05
		done
	done
}

thaw() { # says of each mount "held" if it was frozen until now, else "late" or "failed". Then the uptimes at the freeze and now
	local note tries where='' began
	[ -d "$notes" ] || return 0
	: >"$notes/thaw"
	for note in "$notes"/*.mount; do
		[ -e "$note" ] || continue
		tries=0
		until [ -e "${note%.mount}.ended" ] || [ $tries -ge 100 ]; do
			tries=$((tries + 1))
			sleep 0.05
		done
		cat "${note%.mount}.ended" 2>/dev/null && continue
		read -r where <"$note" # its freezer was killed, or hangs
		timeout -k 1 10 fsfreeze -u "$where" 2>/dev/null
		printf 'failed %s\n' "$where"
	done
	[ ! -r "$notes/began" ] || { read -r began <"$notes/began" && read -r note _ </proc/uptime && printf '%s %s\n' "$began" "$note"; }
}
