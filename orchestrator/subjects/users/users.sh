# What `orchestrate user` and `orchestrate group` do on a node. Passwords and lists come on stdin. use_identity is called first.
# Needs: subjects/users/accounts.sh subjects/users/act.sh subjects/users/hiding.sh subjects/users/server_folder.sh
PATH=$PATH:/usr/sbin:/sbin
export LC_ALL=C

is_mounted_here() { findmnt -C -M "${server_folder%/*}" || findmnt -M "${server_folder%/*}"; } >/dev/null # the second one follows links
enter_list() { is_mounted_here && [ -e "$server_folder" ] && enter_server_folder "$server_folder" >/dev/null && [ -e "$users_folder/name" ]; }
has_list() (enter_list)

show_who_can_replace_list() {
	local untrusted
	is_mounted_here && { [ -e "$server_folder" ] || [ -L "$server_folder" ]; } || return 0
	untrusted=$(enter_server_folder "$server_folder") || printf '==untrusted\n%s\n' "$untrusted"
	(enter_list && read_change_time "$users_folder/accounts" && printf '==changed\n%s\n' "$changed_at")
	echo '==top' && stat -L -c '%u %g %a' "${server_folder%/*}"
}

show_copy_of_list() { # [and-restrictions] [and-folder]: only the last one touches the replicated disk, which may be frozen
	! is_mounted_here || echo '==mounted'
	case $* in *and-restrictions*) { [ ! -e $BARRED_USERS_FILE ] && is_folder_hidden; } || echo '==restrictions-may-change' ;; esac
	[ ! -e $ACCOUNTS_FILE ] || { echo '==list'; cat $ACCOUNTS_FILE; } || return
	case $* in *and-folder*) show_who_can_replace_list ;; esac # second, so that a change meanwhile is no step back
}

show_accounts() {
	echo '==local'
	awk -F: -v OFS=: '$3 ~ /^[0-9]+$/ { print kind, $1, $3, $4 }' kind=user /etc/passwd kind=group /etc/group || return
	echo '==made'
	awk -F: -v mark="$ACCOUNT_MARK" '$5 == mark { print $1 }' /etc/passwd || return
	[ ! -e $ACCOUNTS_FILE ] || { echo '==copy' && cat $ACCOUNTS_FILE; } || return
	show_who_can_replace_list
	enter_list && { [ "$with_ctdb" = no ] || ctdb pnn >/dev/null 2>&1; } || return 0
	echo '==checksum' && cksum <"$users_folder/accounts" && echo '==list' && cat "$users_folder/accounts" &&
		echo '==now' && date +%s && echo '==samba' && list_password_times && echo '==sid' && as_pair net getlocalsid
}

show_importable() { # the users of this node's former Samba, and those that were added to the pair's by hand
	local former='' added=''
	[ ! -d "$(owners_setting 'private dir')" ] || former=$(owners_smb_conf | with_smb_conf pdbedit --option=clustering=no -d 0 -L -w) || return
	! has_list || added=$(as_pair pdbedit -d 0 -L) || return
	echo '==list' && printf '%s\n' "$former" "$added" | list_unix_accounts && printf '==hashes\n%s\n' "$former"
}

with_stdin_as_file() { # FUNCTION: in memory, and only for root. Its trap reads $received
	received=$(mktemp /run/orchestrate.XXXXXX) || return
	trap 'rm -f "$received"' EXIT
	trap 'exit 1' HUP TERM
	cat >"$received" && [ "$(tail -n 1 "$received")" = end ] && sed -i '$d' "$received" && "$1" "$received" # a broken connection also ends stdin
}

list_exposing_exports() { # the owner's, in force, that let a client be root in the server's folder. NFS cannot hide a folder
	grep -sE '[(,](no_root_squash|anonuid=0)[,)]' /var/lib/nfs/etab | while read -r exported _; do
		exported=$(printf '%b' "$(printf '%s' "$exported" | sed 's/\\/\\0/g')")
		case $server_folder in "${exported%/}"/*) printf 'exported:%s\n' "$exported" ;; esac
	done
}

compare_with_list() { with_stdin_as_file account_differences && list_exposing_exports; }

receive_list() { with_stdin_as_file follow_list && list_exposing_exports; }
follow_list() { # FILE: the replicated disk knows better, unless it went back in time
	local stored
	if stored=$(enter_list && cat "$users_folder/accounts"); then printf '%s\n' "$stored" >"$1" || return; fi
	apply_accounts "$1" || return
	[ -z "$stored" ] || ! went_back "$1" || (enter_list && withdraw_passwords $ACCOUNTS_FILE)
}

withdraw_passwords_of_list() { enter_list && with_stdin_as_file withdraw_passwords; }

write_list() { # CHECKSUM of the list that was read. 75: it has changed since
	enter_list && lock_identity || return
	[ "$(cksum <"$users_folder/accounts")" = "$1" ] || return 75
	with_stdin_as_file store_list
}
store_list() { replace_durably "$users_folder/accounts" <"$1"; }

set_password() { # USER [RID]: with a RID for a user that Samba does not know yet
	local password
	IFS= read -r password || return
	if [ -n "${2:-}" ]; then set -- "$1" -f "$1" -U "$2"; fi
	printf '%s\n' "$password" "$password" | as_pair pdbedit -a -t -u "$@" >/dev/null
}

import_passwords() { with_stdin_as_file import_smbpasswd; }
import_smbpasswd() { as_pair pdbedit -i "smbpasswd:$1" >&2 && echo '==samba' && list_password_times; } # pdbedit returns 0 even if it has skipped users

set_disabled() { as_pair pdbedit -r -c "$2" -u "$1" >/dev/null; } # USER [D]|[]

forget_password() { as_pair pdbedit -x -u "$1"; }

is_group_mapped() { as_pair net groupmap list | grep -qF "($1)"; } # SID
map_groups() { # [SID GID NAME]...: a group keeps a SID that the owner has given it
	local mapped
	mapped=$(as_pair net groupmap list) || return
	while [ $# -ge 3 ]; do
		case $mapped in
		*"($1)"* | *" -> $3" | *" -> $3
"*) ;;
		*) as_pair net groupmap add sid="$1" unixgroup="$2" ntgroup="$3" type=domain || return ;;
		esac
		shift 3
	done
}
unmap_group() { ! is_group_mapped "$1" || as_pair net groupmap delete sid="$1"; } # SID

processes_serving() { # UID...: with ctdb, those of both nodes
	local sessions
	sessions=$(smbstatus -s "$smb_conf" -n -p) || return
	printf '%s\n' "$sessions" | awk -v uids=" $* " '$1 ~ /^[0-9:]+$/ && index(uids, " " $2 " ") { print $1 }' | sort -u
}

end_sessions() { # UID...: a session keeps the rights that it had at its login
	local pids pid serving
	pids=$(processes_serving "$@") || return
	for pid in $pids; do smbcontrol -s "$smb_conf" "$pid" shutdown; done
	while [ -n "$pids" ]; do
		serving=$(processes_serving "$@") || return
		pids=$(printf '%s\n' "$serving" | grep -Fx "$pids") && sleep 0.2
	done
	return 0
}
