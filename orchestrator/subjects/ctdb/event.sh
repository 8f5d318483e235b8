# What ctdb runs at its events, so that only a node whose smbd answers and that clients reach has addresses. It comes before ctdb's 10.interface.
# Needs: subjects/ctdb/election.sh subjects/ctdb/failback.sh subjects/ctdb/held_addresses.sh subjects/ctdb/network.sh subjects/samba/answers.sh
RELEASED=/run/ctdb/orchestrate.released ANSWERED=/run/ctdb/orchestrate.answered FORGOTTEN=/run/ctdb/orchestrate.forgotten
TICKLE_SECONDS=60 # twice as long as ctdb lets the move of an address last
handle_event() { # EVENT, and for releaseip: INTERFACE ADDRESS
	local network_failed
	case $1 in
	init) [ ! -s $CTDB_CONNECTIONS_FILE ] || tickle_later $CTDB_CONNECTIONS_FILE; return 0 ;; # ctdb would not start if this fails
	setup) true >"$MAY_BE_EMPTY"; set_our_tunables && { [ ! -e $ADDRESSES_MOVED_FILE ] || ctdb setvar NoIPFailback 1; } ;; # see move.sh
	releaseip) true >"$MAY_BE_EMPTY"; note_connections "$3"; return 0 ;; # ctdb would ban a node on which one of these two fails
	ipreallocated) connections_of_cut_off_partner >>$RELEASED; tickle_all $RELEASED; return 0 ;;
	monitor) tickle_forgotten; monitor_network; network_failed=$?; monitor_smbd && [ "$network_failed" = 0 ] && { monitor_failback; return 0; } ;;
	ended) drop_addresses ;; # from systemd. A ctdb that was killed leaves its addresses behind, and the other node takes them
	fenced) call_election ;; # from orchestrate-fence, once the other node is off and the lock manager has lost it
	esac
}

# ctdb logs a line for each question. So without a suspicion, only a new smbd is asked, and then once a minute.
monitor_smbd() {
	local uptime question answered
	find_smbd || { printf 'smbd does not run\n'; return 1; }
	smbd_listens || { printf 'smbd does not listen\n'; return 1; }
	read -r uptime _ </proc/uptime
	question="$smbd_pid $((${uptime%.*} / 60))"
	if [ -r $ANSWERED ] && read -r answered <$ANSWERED && [ "$answered" = "$question" ] && ! smbd_is_suspect "$smb_port"; then return 0; fi
	! smbd_is_silent || { printf 'smbd does not answer\n'; return 1; }
	printf '%s\n' "$question" >$ANSWERED
	return 0 # also if /run is full
}

set_tunables() { # TUNABLE=VALUE...: those of the owner's file go first
	local tunable
	for tunable; do
		grep -qsi "^[[:space:]]*${tunable%=*}[[:space:]]*=" /etc/ctdb/ctdb.tunables || ctdb setvar "${tunable%=*}" "${tunable#*=}" || return
	done
}

# When its address goes, smbd withdraws a connection from ctdb's list, so the new node does not
# tell the client (Samba 4.22). A client that only waits would lose its durable handles. It answers a tickle ACK to the new node, which resets it.
note_connections() { connections_to "$1" >>$RELEASED; }
connections_to() { ss -Htn state established "src [$1]" | while read -r _ _ server client; do printf '%s %s\n' "$client" "$server"; done; }
tickle_all() { # FILE, which is removed
	[ -s "$1" ] || return 0
	ctdb tickle <"$1"
	sleep 0.6 # the first answer may have gone to the old node, and Linux gives only two a second
	ctdb tickle <"$1"
	tickle_later "$1"
	rm "$1"
}

# The connections that this node has released, or had before ctdb started (spare_monitors.sh). A client's answer needs a node that has the
# address, and ctdb names that node many seconds before the address is there. So each monitor event tries again. A live connection ignores it.
tickle_later() { cat "$1" >>$FORGOTTEN; true >$FORGOTTEN.until; } # FILE
tickle_forgotten() {
	local placed uptime last=''
	[ -s $FORGOTTEN ] && placed=$(timeout -k 1 5 ctdb -X ip all) || return 0
	ctdb tickle <$FORGOTTEN
	case $placed in *'|-1|'*) true >$FORGOTTEN.until; return ;; esac
	read -r uptime _ </proc/uptime
	[ ! -s $FORGOTTEN.until ] || read -r last <$FORGOTTEN.until
	[ -n "$last" ] || { echo $((${uptime%.*} + TICKLE_SECONDS)) >$FORGOTTEN.until; return; }
	[ "${uptime%.*}" -lt "$last" ] || rm $FORGOTTEN $FORGOTTEN.until
}

drop_addresses() {
	held_addresses | while read -r address interface; do ip addr del "$address" dev "$interface" || exit; done
}
