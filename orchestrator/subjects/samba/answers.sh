# Whether smbd answers. The kernel accepts connections for an smbd that hangs. Looks, supervisors and ctdb's event script all ask this way.
# After node/load.sh.
# Needs: node/load.sh
find_smbd() { # into $smbd_pid: the process that accepts connections
	for pid_file in /run/samba/smbd.pid /run/smbd.pid; do
		[ -r "$pid_file" ] && read -r smbd_pid <"$pid_file" && [ -r "/proc/$smbd_pid/stat" ] || continue
		read -r _ smbd_name smbd_does _ <"/proc/$smbd_pid/stat" && [ "$smbd_name" = '(smbd)' ] && [ "$smbd_does" != Z ] && return
	done
	return 1
}

# Into $smb_port, of port 445 (hexadecimal 01BD): closed, open, or queued if a client waits there. Listeners (0A) come first in these tables.
# A shell reads them byte by byte, and an NFS server has dozens. So it stops at one for all addresses, beside which the port has no other.
read_smb_port() {
	local table here state queues
	smb_port=closed
	for table in /proc/net/tcp /proc/net/tcp6; do
		[ ! -r "$table" ] || while read -r _ here _ state queues _; do
			case $here/$state/$queues in
			*:01BD/0A/*:00000000) smb_port=open; case ${here%:*} in *[!0]*) ;; *) break ;; esac ;;
			*:01BD/0A/*) smb_port=queued; return ;;
			local_address/* | */0A/*) ;;
			*) break ;;
			esac
		done <"$table"
	done
}

smbd_listens() { # a client is let in. Other ports than 445 are not looked for
	read_smb_port
	[ "$smb_port" = closed ] || return 0
	case " $(timeout -k 1 5 testparm -s --parameter-name='smb ports' 2>/dev/null) " in '  ' | *' 445'[\ ,]* | *' tcp'[\ ,]*) return 1 ;; esac
}

# A question costs smbd a new process, so a look asks only for a reason: the process is stopped or waits in the kernel, it has left
# the last question unanswered, or a client waits in the queue of port 445.
smbd_is_suspect() { # [SMB_PORT], if it was read just now
	find_smbd || return
	case $smbd_does in [TtD]) return 0 ;; esac
	! smbd_was_silent || return 0
	[ -n "${1:-}" ] || read_smb_port
	[ "${1:-$smb_port}" = queued ]
}
smbd_was_silent() { [ -r $SMBD_SILENT_FILE ] && read -r silent_pid <$SMBD_SILENT_FILE && [ "$silent_pid" = "$smbd_pid" ]; }

smbd_is_silent() { # after find_smbd
	smbd_was_silent && patience=3 || patience=10
	if smbd_answers_within "$patience" || smbd_is_only_crowded || smbd_waits_for_processor; then
		[ ! -e $SMBD_SILENT_FILE ] || rm -f $SMBD_SILENT_FILE
		return 1
	fi
	mkdir -p "${SMBD_SILENT_FILE%/*}" && printf '%s\n' "$smbd_pid" >$SMBD_SILENT_FILE
	return 0
}
# shellcheck disable=SC2016 # the script is for another shell
smbd_answers_within() { # SECONDS: a refusal is an answer, too
	timeout -k 1 "$1" bash -c 'exec 3<>/dev/tcp/127.0.0.1/445 || exit; printf %b "$0" >&3; read -r -n 1 <&3' "$SMB_REQUEST" >/dev/null 2>&1
	case $? in 124 | 137) return 1 ;; esac
}

# After a move, hundreds of clients log in at once, and smbd's queue holds only 50. Our question then waits or is dropped as theirs are.
smbd_is_only_crowded() { # it gives some new client its first answer
	local answered_before
	case $smbd_does in [Tt]) return 1 ;; esac
	answered_before=$(answered_clients) || return
	smbd_answers_within 5 || answered_clients | grep -qvxF "$answered_before"
}
answered_clients() { ss -HOnti state established sport = 445 2>/dev/null | sed -n 's/^[0-9]* *[0-9]* *[^ ]* *\([^[:space:]]*\).* bytes_acked:.*/\1/p' | grep .; }

# The answer needs smbd, its new child, and ctdbd. On a busy node, one of them that is ready to run explains the silence.
smbd_waits_for_processor() {
	local stat name state
	case $smbd_does in [Tt]) return 1 ;; esac
	is_busy || return
	for stat in /proc/[0-9]*/stat; do
		read -r _ name state _ <"$stat" || continue
		case $state$name in 'R(smbd)' | 'R(smbd[127.0.0.1])' | 'R(ctdbd)') return 0 ;; esac
	done 2>/dev/null # a process may end meanwhile
	return 1
}

smbd_hangs() { smbd_is_suspect "${1:-}" && smbd_is_silent; } # [SMB_PORT]
