# Keeps the users and the SID when ctdb takes the place of plain Samba, and the SID when the server gets a new name.
# The plain databases are only read.
# Needs: layers/act.sh layers/look.sh node/lease.sh node/look.sh subjects/ctdb/look.sh

# SEED, before ctdb starts. A number: that of this node in ctdb, whose databases become those of both. "other": the other node's do.
# "-": no node's. The recovery lock exists once ctdb has databases, and these are never replaced.
take_plain_state() {
	[ "$1" != other ] || await 60 test -e "$recovery_lock" || return
	has_only_plain_state "$smb_conf" || return 0
	if is_number "$1" && [ ! -e "$recovery_lock" ]; then seed_databases "$1" && : >>"$recovery_lock"
	else mkdir -p "${CTDB_MERGE_FILE%/*}" && : >$CTDB_MERGE_FILE; fi
}

seed_databases() { # NUMBER. passdb.tdb is the last one, because it shows that this is done
	local private kept plain
	private=$(plain_setting "$smb_conf" 'private dir') && kept=$(plain_setting "$smb_conf" 'state directory') || return
	mkdir -p "$CTDB_DATABASES" || return
	for plain in "$kept/account_policy" "$kept/group_mapping" "$kept/share_info" "$kept/registry" "$kept/winbindd_idmap" \
		"$private/secrets" "$private/passdb"; do
		[ ! -s "$plain.tdb" ] || seed_database "$plain.tdb" "$CTDB_DATABASES/${plain##*/}.tdb.$1" || return
	done
}

seed_database() ( # FROM TO: of the nodes' copies ctdb keeps the one with the highest sequence number, and a new one has none
	umask 077
	draft=${CTDB_DATABASES%/*}/seed
	trap 'rm -f "$draft.plain" "$draft"' EXIT
	cp "$1" "$draft.plain" && tdbtool "$draft.plain" store '__db_sequence_number__\00' '\01\00\00\00\00\00\00\00' >/dev/null &&
		ltdbtool convert -s0 "$draft.plain" "$draft" && sync "$draft" && mv "$draft" "$2" && sync "$CTDB_DATABASES"
)

merge_plain_users() { # those that only this node's plain Samba knew. They get new RIDs, because theirs may be taken
	local own_users shared_users
	[ -e $CTDB_MERGE_FILE ] || return 0
	own_users=$(pdbedit -s "$smb_conf" --option=clustering=no -L -w) && shared_users=$(pdbedit -s "$smb_conf" -L) || return
	printf '%s\n' "$own_users" | while IFS= read -r account; do
		[ -z "$account" ] || printf '%s\n' "$shared_users" | cut -d: -f1 | grep -qixF -e "${account%%:*}" || import_user "$account" || exit
	done && rm $CTDB_MERGE_FILE
}

import_user() ( # LINE of smbpasswd(5). Samba gives it the RID that follows from its uid
	umask 077
	trap 'rm -f $CTDB_MERGE_FILE.user' EXIT
	id -u -- "${1%%:*}" >/dev/null 2>&1 || exit 0 # without a Unix account it could not log in before, either
	printf '%s\n' "$1" >$CTDB_MERGE_FILE.user && pdbedit -s "$smb_conf" -i smbpasswd:$CTDB_MERGE_FILE.user
)

# NAME NODE...: Samba keeps a SID for each server name, and would make a new one for a new name. NAME "-": cluster.toml has none
keep_sid() {
	local wished_name earlier_name server_name owners_name known_as sid
	have ltdbtool || return 0
	wished_name=$1 earlier_name=''; shift
	[ ! -r $CTDB_NAME_FILE ] || read -r earlier_name <$CTDB_NAME_FILE
	server_name=$(plain_setting "$smb_conf" 'netbios name') && await 30 ctdb attach secrets.tdb persistent || return
	owners_name=$(sed -n 's/^[[:space:]]*netbios name *= *//Ip' "$smb_conf" | tail -n 1)
	set -- "$earlier_name" "$owners_name" "$@"
	# While ctdb runs, a client's request may have given the new name a SID of its own already.
	[ -n "$ctdb_ran" ] && [ "$wished_name" != "${earlier_name:--}" ] || set -- "$server_name" "$@"
	for known_as; do
		sid=$(sid_of "$known_as") || return
		[ -n "$sid" ] || continue
		[ "$known_as" = "$server_name" ] || net -s "$smb_conf" setlocalsid "$sid" || return
		break
	done
	mkdir -p "${CTDB_NAME_FILE%/*}" && printf '%s\n' "$wished_name" >$CTDB_NAME_FILE
}

sid_of() { # NAME: nothing if it has none. `net getlocalsid` alone would make one
	local secrets sid_key
	secrets=$(ctdb catdb secrets.tdb) || return
	sid_key=SECRETS/SID/$(printf '%.15s' "${1%%.*}" | tr '[:lower:]' '[:upper:]')
	case $secrets in *"\"$sid_key\""*) ;; *) return 0 ;; esac
	net -s "$smb_conf" --option="netbios name=${sid_key##*/}" getlocalsid | grep -o 'S-1-5-21-[0-9-]*$'
}
