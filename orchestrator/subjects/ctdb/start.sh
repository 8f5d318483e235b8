# Starting ctdb.
# RECOVERY-LOCK SMB_CONF SEED ADDRESSES NAME NODE...: it may run already. SEED: see take_plain_state. ADDRESSES: yes if it has to move some
# `keep_identity.sh` reads $recovery_lock, $smb_conf and $ctdb_ran.
# Needs: layers/act.sh layers/look.sh node/look.sh subjects/ctdb/act.sh subjects/ctdb/keep_identity.sh subjects/ctdb/start_addresses.sh subjects/samba/act.sh subjects/samba/look.sh
start_ctdb() {
	local recovery_lock="$1" smb_conf="$2" seed="$3" moves_addresses="$4" ctdb_ran=''
	shift 4
	end_hung_ctdb && mkdir -p "${recovery_lock%/*}" || return
	! smbd_is_unclustered || stop_samba || return # before the other node serves with ctdb, and before its passwords are read
	[ "$moves_addresses" = yes ] || forget_addresses || return
	if running ctdb; then ctdb_ran=yes; else has_room_for_ctdb && forget_lost_interfaces && take_plain_state "$seed" && read_ctdb_unit && service start ctdb || return; fi
	await 110 ctdb_is_ready && keep_sid "$@" && merge_plain_users
}

# A ctdb that cannot write its databases fails each recovery, without end, and the other node serves nobody meanwhile (Samba 4.22).
has_room_for_ctdb() {
	local trial=/var/lib/ctdb/orchestrate.room said
	have fallocate || return 0
	said=$(env LC_ALL=C fallocate -l 16M $trial 2>&1)
	rm -f $trial
	case $said in *'No space left'*) printf '%s: No space left on device\n' "${trial%/*}"; return 1 ;; esac
}

read_ctdb_unit() { [ ! -e "$EVENT_SCRIPT" ] || [ "$(systemctl show -p NeedDaemonReload --value ctdb)" = no ] || systemctl daemon-reload; }

ctdb_is_ready() { # for smbd. With our event script, the node is not healthy before smbd answers
	ctdb nodestatus
	case $? in 0) ;; 2 | 4 | 6) [ -e "$EVENT_SCRIPT" ] && ctdb runstate running ;; *) return 1 ;; esac
}
