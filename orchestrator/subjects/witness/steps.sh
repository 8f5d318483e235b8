# The steps on a node's round, and installing and removing what the witness needs.
# Needs: node/lease.sh subjects/installation/steps.sh subjects/witness/round.sh

change_round() { # RESOURCES NAME OUTCOME WAIT; an empty NAME removes it. A later run must see all that an earlier one has done
	mkdir -p "$RUN" || return
	(
		flock 7 && flock 8 || exit
		lease_mine "$holds" "$at" || { printf 'the lease was lost\n'; exit 75; }
		for resource in $1; do
			case $($adm cstate "$resource" 2>/dev/null) in
			Connected* | *Sync* | WFBit* | Verify*) ;;
			*) printf '%s is not connected any more\n' "$resource"; exit 76 ;;
			esac
		done
		rm -f "$FORCING_OUT_FILE"
		read_round
		if [ -z "$2" ]; then rm -f "$ROUND_FILE"
		elif [ "$2" = "$round" ]; then write_round "$2" "$round_outcome" "$4"
		else write_round "$2" "$3" "$4"; fi
	) 7>"$ROUND_FILE.lock" 8>>"$LEASE_FILE.lock"
}

open_round() { # RESOURCES WAIT: no name is ever used twice, so a round that the witness has forgotten stays forgotten
	local new
	new=$(tr -d - </proc/sys/kernel/random/uuid)
	ask_witness open "$new" && [ "$witness_answer" = open ] && { change_round "$1" "$new" open "$2"; return; }
	printf '%s %s\n' "$witness_fault" "$witness_error" >"$LAST_TRY_FILE" # the Primary gets the round until the next try succeeds
	printf 'the witness does not register the pair: %s\n' "$witness_error"
	return 1
}

# -- after installation/steps.sh -----------------------------------------------------------------------------------------

start_guard() { # OWNER DIGEST
	note owner "$1" && note guarded none && unpack_over && enable_unit "$GUARD_UNIT" && rm -f "$ON_NODE/guard.py" && note guarded "$2"
}

enrol() { # OWNER DIGEST: the witness has got this node's key. The upload has the login, and the witness's host key
	local said fault=''
	note owner "$1" && note enrolled none && unpack_over && rm -f "$REFUSED_FILE" && enable_unit "$WITNESS_UNIT" || return
	said=$(/usr/local/sbin/orchestrate-fence --try-witness 2>&1) && { note enrolled "$2"; return; }
	read -r fault _ <"$LAST_TRY_FILE"
	printf 'this node cannot use the witness: %s. ' "$said"
	case $fault in
	refuses) printf 'If the witness keeps its keys in its own settings, paste the two lines of %s on this node there\n' "$ON_NODE/witness_lines" ;;
	unfit) printf 'Repair that on the witness\n' ;;
	*) printf 'If the nodes reach it at another address, write address_on_nodes in [witness]\n' ;;
	esac
	return 1
}

remove_witness() { # A ticket must not outlast the round that it counts with. A witness that is away keeps two useless lines
	remove_unit "$WITNESS_UNIT" && remove_unit "$GUARD_UNIT" || return
	[ ! -r "$WITNESS_LOGIN" ] || timeout -k 1 15 ssh -n -F "$WITNESS_LOGIN" witness forget || :
	rm -f "$TICKET_FILE".* "$ROUND_FILE" "$LAST_TRY_FILE" "$GUARD_FILE" "$NOT_REAL_TIME_FILE" "$FORCING_OUT_FILE"
	rm -f "$REFUSED_FILE" "$WITNESS_LOGIN" "$ON_NODE/witness_hosts" "$ON_NODE/witness_lines" "$ON_NODE/guard.py" "$ON_NODE/guard.json"
	rm -rf "$ON_NODE/guard" "$ON_NODE/enrolled" "$ON_NODE/guarded"
}
