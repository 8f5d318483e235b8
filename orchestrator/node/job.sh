# Writes the record of a long job. `write_job` needs lease.sh, which no other function may have: its `trap` would reach apt.
read_job() { # into $job_number and $job_holder
	job_number=0 job_holder=''
	[ ! -r $JOB_FILE ] || read -r job_number job_holder _ <$JOB_FILE
	case $job_number in '' | *[!0-9]*) job_number=0 ;; esac
}

# A job's program writes its mark and then reads the record. This does it the other way round, so one of them sees the other.
write_job() { # NUMBER HOLDER JSON SECONDS: 75 if another command was faster
	read_job
	[ "$job_number" -lt "$1" ] || return 75
	replace_record $JOB_FILE "$1 $2 $3" || return
	! job_works || return 75
	mark_job_alive "$2" "$4" -
}

mark_job_alive() { # HOLDER SECONDS PERCENT
	local uptime boot
	read_job
	[ "$job_holder" = "$1" ] || return 75
	read -r uptime _ </proc/uptime; read -r boot </proc/sys/kernel/random/boot_id
	[ -d "$RUN" ] || mkdir -p "$RUN"
	printf '%s %s %s %s\n' "$1" "$boot" "$((${uptime%.*} + $2))" "$3" >"$JOB_ALIVE_FILE.$$" && mv "$JOB_ALIVE_FILE.$$" $JOB_ALIVE_FILE
}

# shellcheck disable=SC2086 # to split it into its fields
start_ticks() { set -- ${1##*) }; shift 19; ticks=$1; } # STAT: of /proc/PID/stat. Its field 22, into $ticks

begin_job_work() { # HOLDER MINOR...: ends this shell unless the job is still the holder's, and these devices are down
	local stat ticks minor sectors
	read -r stat </proc/$$/stat && start_ticks "$stat" || exit
	mkdir -p "$RUN" && printf '%s %s\n' "$$" "$ticks" >$JOB_WORK_FILE || exit
	read_job
	[ "$job_holder" = "$1" ] || { printf 'another command has ended this job\n' >&2; exit 75; }
	shift
	for minor; do
		[ -r "/sys/class/block/drbd$minor/size" ] && read -r sectors <"/sys/class/block/drbd$minor/size" || continue
		[ "$sectors" = 0 ] || { printf '/dev/drbd%s has been started again\n' "$minor" >&2; exit 76; }
	done
}
