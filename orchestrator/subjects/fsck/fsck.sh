# Runs the checker of a file system. The functions end with a line "clean", "corrected" or "damaged", and
# before it print the end of what the checker has said. All of that stays in $FSCK_LOG_FILE.
# Needs: node/job.sh
export LC_ALL=C

report() { tail -n 12 "$FSCK_LOG_FILE"; printf '\n%s\n' "$1"; } # VERDICT
broken() { tail -n 5 "$FSCK_LOG_FILE" >&2; return 1; }
logged() { printf '$ %s\n' "$*" >>"$FSCK_LOG_FILE"; "$@" >>"$FSCK_LOG_FILE" 2>&1 </dev/null; } # COMMAND...

# A GFS2 in use is like that: each node adds to the count of free blocks only now and then, and a deleted file keeps
# its blocks while it is open. A line that is not known here counts as damage.
only_free_space_is_miscounted() { # reads what `fsck.gfs2 -n` has said
	local others
	others=$(tr '\r' '\n' | grep -cvE \
		-e '^(\$ .*|Initializing fsck|Validating resource group index\.|Level 1 resource group check: .*|\(level 1 passed\)| *)$' \
		-e '^(Starting \w+|Reconciling bitmaps\.|\w+ completed in .*|[0-9]+ percent complete\.|fsck\.gfs2 complete)$' \
		-e '^(Large file at .*|Checking .* of .* of file at .*)$' \
		-e '^(The statfs file (is wrong:|was not fixed\.)|(Current|Calculated) statfs values:|(blocks|free|dinodes): .*)$' \
		-e '^(Unlinked inode found at block .*|Block .* bitmap says [12] .* but FSCK saw 0 .*|Bitmap at block .* left inconsistent)$' \
		-e '^(RG #.* (free|Inode) count inconsistent: .*|Resource group counts left inconsistent)$')
	[ "$others" = 0 ]
}

# After a withdrawal, each finding counts, because the damage may be in a deleted file, into which fsck does not look.
check_snapshot() { # MOUNT GUARDED RESOURCE: MOUNT has replayed the journal. The guard of the snapshot ends processes that name GUARDED
	local device type
	device=$(findmnt -no SOURCE --mountpoint "$1") && type=$(findmnt -no FSTYPE --mountpoint "$1") || return
	umount --all-targets "$device" && : >"$FSCK_LOG_FILE" || return
	export ORCHESTRATE_BACKUP="$2"
	case $type in
	gfs2) logged ionice -c 3 fsck.gfs2 -n "$device" ;;
	xfs) logged ionice -c 3 xfs_repair -n "$device" ;;
	*) logged ionice -c 3 e2fsck -f -n "$device" ;;
	esac
	case $type:$? in
	*:0) report clean ;;
	gfs2:4) if [ ! -e "$DAMAGE_DIR/$3" ] && only_free_space_is_miscounted <"$FSCK_LOG_FILE"; then report clean; else report damaged; fi ;;
	xfs:1 | ext?:4 | ext?:12) report damaged ;; # 12: e2fsck cannot go on without a correction
	*) broken ;;
	esac
}

repair() { # JOB DEVICE: a checker can miss damage behind what it has corrected, so it runs until it finds nothing
	local type verdict=clean
	mark_job_work "$1" $$ && : >"$FSCK_LOG_FILE" || return
	trap '' HUP PIPE
	type=$(blkid -p -o value -s TYPE -n gfs2,xfs,ext4,ext3,ext2 "$2") || { printf '%s has no GFS2, XFS or ext4\n' "$2" >&2; return 1; }
	for _ in 1 2 3 4; do
		case $type in
		gfs2) logged fsck.gfs2 -y "$2" ;;
		xfs) repair_xfs "$2" ;;
		*) logged e2fsck -f -y "$2" ;;
		esac
		case $? in
		0) report $verdict; return ;;
		1 | 2) verdict=corrected ;;
		4) break ;;
		*) broken; return ;;
		esac
	done
	report damaged
}

repair_xfs() { # DEVICE: exits as fsck(8) does. Only a mount replays the log. xfs_repair -L would drop the last changes, so a person decides that
	local folder
	folder=$(mktemp -d) || return 8
	! logged mount "$1" "$folder" || umount "$folder" || return 8
	rmdir "$folder"
	logged xfs_repair -n "$1" && return
	logged xfs_repair "$1" && return 1
	return 4
}
