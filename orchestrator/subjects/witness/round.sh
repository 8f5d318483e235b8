# A node's round at the witness. The handler and the steps both use this file.
WITNESS_LOGIN=/etc/orchestrate/node/witness.ssh
# sshd and fail2ban block an address after a few refused logins, so a node pauses after each one.
REFUSED_SECONDS=60

# Set by `read_round`. The winner waits $round_wait seconds for the loser to leave.
round='' round_outcome='' round_wait=0
# Set by `ask_witness`. The answer is open, won, lost or gone. Without one, the fault is silent, refuses or unfit.
witness_answer='' witness_boot='' witness_habit='' witness_fault='' witness_error=''

read_round() {
	round='' round_outcome='' round_wait=0
	[ ! -r "$ROUND_FILE" ] || read -r round round_outcome round_wait <"$ROUND_FILE"
}

write_round() { # NAME OUTCOME WAIT, with $ROUND_FILE.lock held
	printf '%s\n' "$*" >"$ROUND_FILE.new" && mv "$ROUND_FILE.new" "$ROUND_FILE"
}

ask_witness() { # open|take|show NAME [SECONDS for each of the three parts of a login]
	local seconds="${3:-5}" asked_at refused_at output
	witness_answer='' witness_boot='' witness_habit='' witness_fault=silent
	witness_error='it has not been set up. Type: orchestrate up'
	[ -r $WITNESS_LOGIN ] || return
	read -r asked_at _ </proc/uptime
	if [ -r "$REFUSED_FILE" ] && read -r refused_at witness_error <"$REFUSED_FILE" &&
		[ $((${asked_at%.*} - refused_at)) -lt $REFUSED_SECONDS ]; then
		witness_fault=refuses
		return 1
	fi
	output=$(timeout -k 1 $((seconds * 3)) ssh -n -o "ConnectTimeout=$seconds" -o "ServerAliveCountMax=$((seconds * 3 / 5))" \
		-F $WITNESS_LOGIN witness "$1" "$2" 2>&1)
	witness_error="no answer within $((seconds * 3)) s"
	parse_witness_output "$output"
	[ -z "$witness_answer" ] || return 0
	case $output in *'Permission denied ('* | *'Host key verification failed'*)
		witness_fault=refuses
		printf '%s %s\n' "${asked_at%.*}" "$witness_error" >"$REFUSED_FILE" ;;
	esac
	return 1
}

parse_witness_output() { # TEXT
	local first second third rest
	while read -r first second third rest; do
		case "$first $second" in
		"round open" | "round won" | "round lost" | "round gone") witness_answer=$second witness_boot=$third witness_habit=$rest ;;
		"unfit "*) witness_fault=unfit witness_error="$second $third $rest" ;;
		" ") ;;
		*) witness_error="$first $second $third $rest" ;;
		esac
	done <<-END
	$1
	END
}
