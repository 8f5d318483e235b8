# Which nodes are known to be off, and which are waited for. Called with $members, as the cluster has just listed them.
# Needs: layers/look.sh node/look.sh
say_last_fence() { [ ! -s $LAST_FENCE_FILE ] || { say last-fence; copy $LAST_FENCE_FILE; }; }

say_off() { # $members has "node ID M " for each that is one
	say_last_fence
	say off
	[ -r /etc/orchestrate/fence/nodes ] || return 0
	for file in "$OFF_FILE".*; do # written when a node was fenced or acknowledged, in hundredths of a second since boot
		[ -r "$file" ] && read -r at <"$file" && is_number "$at" || continue
		while read -r id name _; do
			[ "$name" = "${file##*/off.}" ] || continue
			# The lock manager is silent, as it is while handler/stop_locks.sh pauses it, and the node has not left it yet
			if [ -z "${members:-}" ] && [ -d "/sys/kernel/config/dlm/cluster/comms/$id" ] && running dlm; then continue; fi
			back=0 # when it became a member again: it was not off any more, and what it is now nobody has said
			case ${members:-} in *"node $id "?" add "*)
				joined=${members#*"node $id "? add }; joined=${joined%% *}
				is_number "$joined" || continue
				back=$(((joined + 1) * 100)) ;;
			esac
			case ${members:-} in *"node $id M "*) at=-1 ;; esac
			if [ "$at" -ge $back ]; then printf '%s\n' "$name"; elif [ -n "${tidy:-}" ]; then rm -f "$file"; fi
		done </etc/orchestrate/fence/nodes
	done
}

say_fencing() {
	say fencing
	for file in "$ASKED_FILE".*; do # a node that has to be off before this one goes on, since when, and why it is not
		[ -r "$file" ] && read -r since who <"$file" && is_number "$since" || continue
		name=${file##*/asked.}
		if ! still_waits; then
			[ -z "${tidy:-}" ] || rm -f "$file" "$FAILED_FILE.$name"
			continue
		fi
		line='' # after `running`, which reads a line, too
		[ -r "$FAILED_FILE.$name" ] && read -r line <"$FAILED_FILE.$name"
		printf '%s %s %s\n' "$name" "$since" "$line"
	done
}

still_waits() { # $since, $who, $name: who asked that $name be off waits for that. A helper that was killed leaves its question behind
	at=${uptime:-0}
	[ "$since" -lt $((${at%.*} * 100)) ] || return 0 # asked while we look
	for one in ${apart:-}; do # resources without their peer
		case " $who " in *" DRBD $one "* | *" DRBD ") return 0 ;; esac
	done
	case " $who " in *" dlm "*) running dlm || return 1 ;; *) return 1 ;; esac
	[ -n "${members:-}" ] && [ -r /etc/orchestrate/fence/nodes ] || return 0 # the lock manager did not answer, or its number is not known
	while read -r id node _; do [ "$node" != "$name" ] || break; done </etc/orchestrate/fence/nodes
	case $members in *"
fence $id "*) return 0 ;; esac
	return 1
}
