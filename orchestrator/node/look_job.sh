# The record of a long job, and whether that job runs. Reads only, and starts no process.
job_works() { # a program of the job runs here. It goes on when its command is interrupted
	local pid start stat
	[ -r $JOB_WORK_FILE ] && read -r pid start <$JOB_WORK_FILE && [ -d "/proc/$pid" ] && read -r stat <"/proc/$pid/stat" || return
	case ${stat##*)} in *" $start "*) ;; *) return 1 ;; esac # another process may have got that number
}

look_job() {
	[ -r $JOB_FILE ] || return 0
	say job; first $JOB_FILE
	[ ! -r $JOB_ALIVE_FILE ] || { say job-alive; first $JOB_ALIVE_FILE; }
	! job_works || say job-works
}
