# The records of long jobs, and whether those run. Reads only, and starts no process.
# Needs: node/look.sh
job_works() { # NAME: a program of the job runs here. It goes on when its command is interrupted
	local pid="$JOB_MARKS_DIR/$1.work" start stat
	[ -r "$pid" ] && read -r pid start <"$pid" && [ -d "/proc/$pid" ] && read -r stat <"/proc/$pid/stat" || return
	case ${stat##*)} in " Z "*) return 1 ;; *" $start "*) ;; *) return 1 ;; esac # another process may have got that number
}

look_jobs() {
	local job
	for job in "$JOBS_DIR"/*.job; do
		[ -r "$job" ] || continue
		job=${job##*/}
		say job "$job"; first "$JOBS_DIR/$job"
		[ ! -r "$JOB_MARKS_DIR/$job" ] || { say job-alive "$job"; first "$JOB_MARKS_DIR/$job"; }
		! job_works "$job" || say job-works "$job"
	done
}
