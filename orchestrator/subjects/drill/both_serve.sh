# The parts of a take-over where both nodes serve.
# Needs: node/look.sh subjects/samba/answers.sh
recovered_parts() { # KIND NAME ...: as running_parts. One call can wait for long, so a line ends with the age of its answer, in 1/100 s
	local found='' kind name seen uptime
	first /proc/sys/kernel/random/boot_id
	while [ $# -ge 2 ] && has_recovered "$1" "$2"; do
		read -r uptime _ </proc/uptime
		found="$found$1 ${uptime%.*}${uptime#*.} $2
"
		shift 2
	done
	read -r uptime _ </proc/uptime
	printf '%s' "$found" | while read -r kind seen name; do printf '%s %s %s\n' "$kind" "$name" $((${uptime%.*}${uptime#*.} - seen)); done
}

has_recovered() { # KIND NAME
	case $1 in
	fenced) [ -e "$OFF_FILE.$2" ] ;;
	writes) takes_new_file "$2/.orchestrate-drill" ;;
	locks) has_recovered_alone ;;
	answers) case $(ip -o addr show to "$2") in '') return 1 ;; esac; find_smbd && { smbd_answers_within 10 || smbd_is_only_crowded; } ;;
	esac
}

takes_new_file() { dd if=/dev/zero of="$1" bs=512 count=1 conv=fsync 2>/dev/null && rm "$1"; } # PATH: its lock waits for GFS2's recovery

has_recovered_alone() { # until then smbd waits for each record that the lost node has
	case $(timeout -k 1 10 ctdb status 2>/dev/null) in *'Size:1'[!0-9]*'Recovery mode:NORMAL'*) return 0 ;; esac
	return 1
}
