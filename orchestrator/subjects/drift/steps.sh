# Steps that bring what runs to what is wished.
# Needs: drbd/steps.sh node/look.sh
in_turn() { # LINES: each line is a call, and its words have no blanks. The first one that fails ends it
	local first_word more_words
	while read -r first_word more_words; do
		# shellcheck disable=SC2086 # the words of the call
		"$first_word" $more_words </dev/null || return
	done <<-END
	$1
	END
}

set_options() { $setup "$@"; } # COMMAND OBJECT... OPTION...: only these options change; drbdadm would set all of its file

leave_address() { # OLD NEW PLACE...: OLD, NEW: the peer's addresses. PLACE: the connection, as `drbdsetup` names it
	if [ "$1" != "$2" ] && have ping && answers_ping "$1" && ! answers_ping "$2"; then
		printf 'the other node answers a ping at %s, but not at %s, so the connection was kept\n' "$1" "$2"
		return 1
	fi
	shift 2
	if [ $generation != 9 ]; then $setup disconnect "$@"; else $setup disconnect "$1" "$2" && $setup del-path "$@"; fi
}
answers_ping() { ping -q -c 1 -W 2 "$1" >/dev/null 2>&1; }

part_to_copy() { # NAME [MINOR...]: these devices get a new identifier, which DRBD 8.4 gives only without a connection
	local minor
	if [ $# -gt 1 ]; then
		link_now "$1" "$2"
		case $seen in cs:Connected\ ro:Secondary/Secondary\ *) ;; *) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
	fi
	$adm disconnect "$1" || return
	shift
	for minor; do $setup new-current-uuid "$minor" || return; done
}
