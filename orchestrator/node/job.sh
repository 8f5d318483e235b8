# Writes the records of long jobs. NAME is that of a record's file.
# `write_job` needs lease.sh, which no other function may have: its `trap` would reach apt.
# Needs: node/lease.sh node/look.sh node/look_job.sh
read_job() { # NAME, into $job_number, $job_holder and $job_text
	job_number=0 job_holder='' job_text=''
	[ ! -r "$JOBS_DIR/$1" ] || read -r job_number job_holder job_text <"$JOBS_DIR/$1"
	case $job_number in '' | *[!0-9]*) job_number=0 ;; esac
}

# A rolling job's program writes its mark and then reads the record. This does it the other way round, so one of them sees the other.
write_job() { # NAME NUMBER HOLDER JSON SECONDS: 75 if another command was faster
	! written_by_newer || return 73
	{ [ -d $JOBS_DIR ] || mkdir -p $JOBS_DIR; } && : >$JOBS_DIR/lock && exec 8>$JOBS_DIR/lock && flock 8 || return
	read_job "$1"
	[ "$job_number" -lt "$2" ] || return 75
	replace_record "$JOBS_DIR/$1" "$2 $3 $4" || return
	if [ "$1" = rolling.job ] && job_works "$1"; then
		replace_record "$JOBS_DIR/$1" "$job_number $job_holder $job_text"
		return 75
	fi
	mark_job_alive "$1" "$3" "$5" -
}

mark_job_alive() { # NAME HOLDER SECONDS PERCENT: 0 seconds remove the mark
	local uptime boot mark="$JOB_MARKS_DIR/$1"
	read_job "$1"
	[ "$job_holder" = "$2" ] || return 75
	[ "$3" != 0 ] || { rm -f "$mark"; return; }
	read -r uptime _ </proc/uptime; read -r boot </proc/sys/kernel/random/boot_id
	[ -d $JOB_MARKS_DIR ] || mkdir -p $JOB_MARKS_DIR
	printf '%s %s %s %s %s\n' "$2" "$boot" "$((${uptime%.*} + $3))" "$4" "$job_number" >"$mark.$$" && mv "$mark.$$" "$mark"
}

mark_job_work() { # NAME PID: the job counts as running for as long as that process does
	local stat mark="$JOB_MARKS_DIR/$1.work" pid="$2"
	read -r stat <"/proc/$pid/stat" && mkdir -p $JOB_MARKS_DIR || return
	# shellcheck disable=SC2086 # its fields
	set -- ${stat##*) }
	shift 19 # to field 22, the start of the process
	printf '%s %s\n' "$pid" "$1" >"$mark"
}

begin_job_work() { # HOLDER MINOR...: ends this shell unless the rolling job is still the holder's, and these devices are down
	local minor sectors
	mark_job_work rolling.job $$ || exit
	read_job rolling.job
	[ "$job_holder" = "$1" ] || { printf 'another command has ended this job\n' >&2; exit 75; }
	shift
	for minor; do
		[ -r "/sys/class/block/drbd$minor/size" ] && read -r sectors <"/sys/class/block/drbd$minor/size" || continue
		[ "$sectors" = 0 ] || { printf '/dev/drbd%s has been started again\n' "$minor" >&2; exit 76; }
	done
}

read_jobs() { # as a look does
	say clock; first /proc/sys/kernel/random/boot_id; first /proc/uptime
	look_jobs
}
