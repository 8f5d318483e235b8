# Whether a slow answer of this node is explained by its processors. Builtins only.

# Two other processes want each core, now and over the last minute. The average alone also counts those that wait for a dead disk.
is_busy() {
	local average runnable word cores=0
	read -r average _ _ runnable _ </proc/loadavg || return 1
	[ "${average%.*}" -ge 2 ] || return 1
	[ ! -r /proc/stat ] || while read -r word _; do
		case $word in cpu) ;; cpu*) cores=$((cores + 1)) ;; *) break ;; esac
	done </proc/stat
	[ $cores -gt 0 ] || cores=1
	[ "${average%.*}" -ge $((2 * cores)) ] && [ "${runnable%/*}" -gt $((2 * cores)) ]
}

say_if_busy() { ! is_busy || printf '==busy\n'; }

patiently() { # SECONDS COMMAND...: for a program whose silence is taken for a fault. A busy node gets four times as long
	local seconds="$1"
	shift
	! is_busy || seconds=$((4 * seconds))
	timeout -k 1 "$seconds" "$@"
}
