# Carrying out steps on a node. Every step prints "==step KEY UPTIME" before and "==result KEY CODE UPTIME" after itself.
# Codes of our own: 75 not ours to do (lease lost, or this very operation was claimed before), 76 the node is no longer
# what was looked at. Anything else is the tool's own code; none of them is believed, a look follows.
# Needs: drbd/look_generation.sh node/look.sh
trap '' PIPE HUP # a client that goes away must not stop a step half-way

now() { read -r uptime _ </proc/uptime; }

sync() { # PATH...: these files and folders reach the disk, and nothing else. To write out all file systems would wait for frozen IO
	[ -n "${sync_help:-}" ] || sync_help=$(env LC_ALL=C sync --help 2>&1)
	case $sync_help in
	*--data*gnu.org*) env LC_ALL=C sync "$@" ;;
	*--data*) env LC_ALL=C sync --data "$@" ;; # Rust's coreutils ignore the files without this option
	*) for synced; do [ -d "$synced" ] || dd if=/dev/null of="$synced" conv=notrunc,fsync 2>/dev/null || return; done ;; # before 8.24
	esac
}

# -- the records below $STATE ------------------------------------------------------------------------------------------
written_by_newer() { # the file `format` says how they are written. Without it they have format 1, the only one that is known here
	format=1
	[ ! -e $FORMAT_FILE ] || read -r format <$FORMAT_FILE
	[ "$format" != 1 ] || return 1
	say newer-records "$format"
	printf 'the records in %s have format %s, and this orchestrate knows 1\n' $STATE "$format" >&2
}

# The power may go before the file system commits, and each folder is an entry in the next.
sync_record() { sync "$1" "${1%/*}" $STATE ${STATE%/*}; } # PATH
replace_record() { printf '%s\n' "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync_record "$1"; } # PATH TEXT: whole or not at all
write_mark() { mkdir -p "${1%/*}" && printf '%s\n' "$2" >"$1" && sync_record "$1"; } # PATH TEXT: in place, which takes one sync less
remove_record() { rm -f "$1" && sync "${1%/*}"; } # PATH

# -- the lease: one orchestrator at a time, by the node's own clock ---------------------------------------------------
lease_take() { # HOLDER TTL OVER [EPOCH]: take or renew (with EPOCH: only renew); OVER names a holder that is known to be dead, or is "-"
	! written_by_newer || return 75
	now; read -r boot </proc/sys/kernel/random/boot_id
	lease_read
	lease_wanted "$1"
	if [ "$holder" = "$1" ] && [ "$leased" = "$boot" ] && [ $left -gt $(($2 * 3 / 4)) ]; then say lease-taken "$epoch"; return; fi
	lease_can || return
	exec 8>$LEASE_FILE.lock && flock 8
	lease_read
	[ -z "${4:-}" ] || [ "$epoch $holder" = "$4 $1" ] || { exec 8>&-; return 75; }
	if [ "$holder" != "$1" ] && [ "$holder" != "$3" ] && [ -n "$holder" ] && [ "$holder" != - ] && [ $left -gt 0 ]; then
		say lease-held "$epoch" "$holder" "$left"
		[ -r $LEASE_FILE.who ] && read -r of words <$LEASE_FILE.who && [ "$of" = "$holder" ] && say lease-who "$words"
		case $1:$holder in *:supervise:*) ;; *:supervise) # a supervisor yields to a command; two of them do not to each other
			printf '%s %s %s\n' "$1" "$boot" "$((${uptime%.*} + 10))" >$LEASE_WANTED_FILE.new && mv $LEASE_WANTED_FILE.new $LEASE_WANTED_FILE ;; esac
		exec 8>&-; return 75
	fi
	[ "$holder" = "$1" ] || { epoch=$((epoch + 1)); printf '%s %s\n' "$1" "${lease_who:-}" >$LEASE_FILE.who; }
	printf '%s %s %s %s\n' "$epoch" "$1" "$boot" "$((${uptime%.*} + $2))" >$LEASE_FILE.new && mv $LEASE_FILE.new $LEASE_FILE &&
		say lease-taken "$epoch" || lease_can
	exec 8>&-
}

lease_can() { # a disk that is full or read-only keeps no lease; `exec` would end this shell without a word
	[ -d $STATE ] || mkdir -p $STATE
	{ printf '%s\n' $$ >$LEASE_FILE.lock; } 2>/dev/null && return
	case $(id -u) in
	0) say lease-unwritten "$(df -P $STATE | tail -n 1)" ;;
	*) say lease-forbidden "$(id -un)" ;;
	esac
	return 73
}

lease_read() { # the file is only ever replaced whole
	epoch=0 holder='' leased='' until=0
	[ -r $LEASE_FILE ] && read -r epoch holder leased until <$LEASE_FILE
	case $epoch$until in *[!0-9]*) epoch=0 holder='' until=0 ;; esac # a damaged file is nobody's lease
	left=$((${until%.*} - ${uptime%.*}))
	[ "$leased" = "$boot" ] || left=$((20 - ${uptime%.*})) # a reboot of the node does not end a lease at once
}

lease_wanted() { # HOLDER: says who has asked for a supervisor's lease in the last seconds
	case $1 in *:supervise) ;; *) return 0 ;; esac
	[ -r $LEASE_WANTED_FILE ] && read -r by when until_then <$LEASE_WANTED_FILE || return 0
	case $until_then in ''|*[!0-9]*) return 0 ;; esac
	[ "$when" = "$boot" ] && [ "$until_then" -gt "${uptime%.*}" ] && say lease-wanted "$by"
	return 0
}

lease_mine() { # HOLDER EPOCH
	now; read -r boot </proc/sys/kernel/random/boot_id
	lease_read
	[ "$holder" = "$1" ] && [ "$epoch" = "$2" ] && [ "$leased" = "$boot" ] && [ $left -gt 0 ]
}

lease_drop() { # HOLDER
	exec 8>$LEASE_FILE.lock && flock 8
	read -r epoch holder _ <$LEASE_FILE && [ "$holder" = "$1" ] && printf '%s - - 0\n' "$epoch" >$LEASE_FILE.new && mv $LEASE_FILE.new $LEASE_FILE
	exec 8>&-
}

# -- what a human wants of this node: kept until another human's command, over reboots ----------------------------------
# Two marks, for neither ends the other: "maintenance", and "taken-down" from an `orchestrate down` to the next `up`.
stand() { # MARK WORDS: it is left alone by whom nobody asked, for this reason; "-": that is over
	! written_by_newer || return 75
	which_generation # an old userland's `sync` is ours
	[ -d $STATE ] || mkdir -p $STATE
	if [ "$2" = - ]; then remove_record "$STATE/$1"; else replace_record "$STATE/$1" "$2"; fi ||
		{ df -P $STATE | tail -n 1 >&2; return 73; }
	[ ! -e $TAKEN_DOWN_FILE ] || say taken-down
}

# -- claims: a DESTRUCTIVE operation runs at most once, whatever happens to the connection or the power ----------------
claim() { # OP STEP RESOURCE
	[ -d $CLAIMS_DIR ] || mkdir -p $CLAIMS_DIR
	mkdir "$CLAIMS_DIR/$1" 2>/dev/null || return 75
	read -r boot </proc/sys/kernel/random/boot_id
	read -r stat </proc/$$/stat
	stat=${stat##*) }
	printf '%s %s %s %s %s\n' "$2" "$3" "$boot" $$ "$(started $stat)" >"$CLAIMS_DIR/$1/intent"
	sync "$CLAIMS_DIR/$1/intent" "$CLAIMS_DIR/$1" "$CLAIMS_DIR" $STATE ${STATE%/*} # each folder is an entry in the next
}

started() { shift 19; printf '%s' "$1"; } # of /proc/PID/stat behind the name: field 22, clock ticks since boot

outcome() { # OP CODE
	printf '%s\n' "$2" >"$CLAIMS_DIR/$1/outcome" && sync "$CLAIMS_DIR/$1/outcome" "$CLAIMS_DIR/$1"
}

act() { # KEY HOLDER EPOCH FUNCTION ARGS...: one step under the lease
	key=$1 holds=$2 at=$3; shift 3
	now; say step "$key" "$uptime"
	if lease_mine "$holds" "$at"; then "$@" 2>&1 </dev/null; code=$?; else printf 'the lease was lost\n'; code=75; fi
	now; say result "$key" $code "$uptime"
	[ $code = 0 ] || failed=$key
	[ $code != 0 ] || [ ! -e "$STEP_FAILED_FILE.$key" ] || rm -f "$STEP_FAILED_FILE.$key"
	return $code
}

act_next() { # as `act`: a step that stands on those before it in the same call
	[ -z "${failed:-}" ] || set -- "$1" "$2" "$3" not_begun
	act "$@"
}
not_begun() { printf 'not begun, because this failed: %s\n' "$failed"; return 76; }

once() { # OP STEP RESOURCE FUNCTION ARGS...: a destructive step, alone on this node, claimed before it runs
	op=$1 step=$2 resource=$3; shift 3
	[ ! -d $IN_MEMORY_DIR ] || { printf '%s: Read-only file system, so a boot would forget this step\n' $STATE; return 73; }
	exec 9>$STATE/destructive.lock
	flock -n 9 || { printf 'another destructive step is running\n'; return 75; }
	claim "$op" "$step" "$resource" || { printf 'begun before: %s\n' "$op"; return 75; }
	"$@"
	set -- "$op" $?
	outcome "$1" "$2"
	exec 9>&-
	return "$2"
}
