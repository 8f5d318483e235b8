# Gives Samba the pair's passwords and SID, and this node the pair's accounts.
# Sets $server_folder, $users_folder, $samba_folder, $private_dir, $server_name, $smb_conf, $with_ctdb, $first_number, $last_number
# and $shared_system_groups for the calls that follow. $users_folder holds only after `enter_server_folder`.
# Needs: layers/act.sh layers/look.sh subjects/users/accounts.sh
use_identity() { # the values of settings.identity_arguments
	server_folder=$1 server_name=$2 smb_conf=$3 with_ctdb=$4 private_dir=$5 first_number=$6 last_number=$7 shared_system_groups=$8
	users_folder=./users samba_folder=$1/samba
	export _NO_WINBINDD=1 # these accounts are local, so no tool has to wait for a domain controller
}

as_pair() { # TOOL ARGUMENT...: on the pair's databases, whether smb.conf includes our file yet or not
	local samba_tool="$1"; shift
	[ "$with_ctdb" = yes ] || set -- --option="private dir=$private_dir" --option="state directory=$samba_folder" \
		--option="passdb backend=tdbsam:$samba_folder/private/passdb.tdb" "$@"
	"$samba_tool" -s /dev/null --option="netbios name=$server_name" --option="clustering=$with_ctdb" "$@"
}

with_smb_conf() ( # TOOL ARGUMENT...: with the settings on stdin
	samba_tool=$1; shift
	given_conf=$(mktemp /run/orchestrate.XXXXXX) || exit
	trap 'rm -f "$given_conf"' EXIT
	cat >"$given_conf" && "$samba_tool" -s "$given_conf" "$@"
)
owners_smb_conf() { grep -sv 'include *= */etc/samba/orchestrate[.]' "$smb_conf"; }
owners_setting() { owners_smb_conf | with_smb_conf testparm --parameter-name="$1" 2>/dev/null; }

# As use_identity. Samba runs already if the pair gets its identity or a new name now, and it would keep its old databases and SID.
# With GFS2 this step also follows the mount of a further file system, which must drop no client.
start_users_with_samba_stopped() {
	local paused_units='' users_code=0 paused
	[ "$4" = yes ] && [ -e $ACCOUNTS_FILE ] || for paused in winbind smbd; do
		running "$paused" || continue
		[ "$4 $paused" = 'yes winbind' ] && ! has_id_range "$3" || paused_units="$paused $paused_units"
		service stop "$(called_here "$paused")" || users_code=1
	done
	[ "$users_code" = 0 ] && start_users "$@" || users_code=1
	for paused in $paused_units; do service start "$(called_here "$paused")" || users_code=1; done
	return "$users_code"
}

# SMB_CONF. Debian starts winbind without a range. It then tells smbd that no group has a SID, which locks the members out.
has_id_range() { testparm -s "$1" 2>/dev/null | grep -q 'idmap config.*range'; }

start_users() ( # as use_identity
	use_identity "$@"
	[ "$with_ctdb" = yes ] || link_private_dir || exit
	[ -e "$server_folder" ] || [ -L "$server_folder" ] || mkdir -m 755 "$server_folder" 2>/dev/null # the other node may be quicker
	if ! require_server_folder "$server_folder"; then # a careless `chown -R` must not prevent a take-over
		[ -e $ACCOUNTS_FILE ] && apply_accounts $ACCOUNTS_FILE
		exit
	fi
	[ ! -e restoring ] || { printf 'the restore of a backup has not ended. To go on with it: orchestrate up\n'; exit 1; }
	is_identity_made || make_identity || exit
	[ "$with_ctdb" = no ] || [ -e $ACCOUNTS_FILE ] || add_accounts_of_this_node || exit
	apply_accounts "$users_folder/accounts" || exit
	! went_back "$users_folder/accounts" || withdraw_passwords $ACCOUNTS_FILE
	exit 0 # an alarm reports the old list, and it must not prevent a take-over
)

# LIST: Samba's databases are older than it. An entry that belongs to a removed user is deleted. Any other one is only
# disabled, because ACLs have its RID; a new password enables it.
withdraw_passwords() {
	local entries change account code=0
	entries=$(list_password_times) || return
	while IFS=: read -r change account; do
		case $change in
		delete) as_pair pdbedit -x -u "$account" ;;
		disable) as_pair pdbedit -r -c '[D]' -u "$account" ;;
		esac </dev/null >/dev/null || code=1
	done <<-END
	$(printf '%s\n' "$entries" | awk -F: '
	part == "list" { if ($1 == "withdrawn") last[$2] = "LCT-" $3; else has[$1, tolower($2)]; next }
	{ name = tolower($1); is_old = name in last && $3 <= last[name] }
	("removed-user", name) in has && (is_old || !(("user", name) in has)) { print "delete:" $1; next }
	is_old && $2 !~ /D/ { print "disable:" $1 }' part=list "$1" part=samba -)
	END
	return $code
}

list_password_times() { local hashes; hashes=$(as_pair pdbedit -d 0 -L -w) && printf '%s\n' "$hashes" | cut -d: -f1,5,6; } # NAME:[FLAGS]:LCT-TIME

# smbd makes a socket in its private folder for each client. On the replicated disk, a full share would keep all clients out.
link_private_dir() {
	[ "$(readlink "$private_dir/secrets.tdb")" != "$samba_folder/private/secrets.tdb" ] || return 0
	install -d -m 755 "$private_dir" && ln -sf "$samba_folder/private/secrets.tdb" "$private_dir"
}

is_identity_made() { # sets $named_before
	named_before=''
	[ ! -e "$users_folder/name" ] || read -r named_before <"$users_folder/name"
	[ "$named_before" = "$server_name" ] && [ -e "$users_folder/accounts" ]
}

lock_identity() { exec 7>>"$users_folder/lock" && flock -w 50 7; } # until the shell ends. On GFS2 it holds for both nodes

make_identity() ( # from what this node's Samba has had so far. Each part can be repeated after a power cut
	chmod 755 . && install -d -m 700 "$users_folder" && lock_identity || exit
	! is_identity_made || exit 0
	if [ "$with_ctdb" = no ]; then # otherwise the start of ctdb has done both
		{ [ -d "$samba_folder" ] || copy_samba_databases; } && carry_sid_to_name || exit
	fi
	if [ ! -e "$users_folder/accounts" ]; then
		found=$(accounts_of_samba_users) && printf 'format:2\nchanged:%s\n%s\n' "$(date +%s)" "$found" |
			replace_durably "$users_folder/accounts" || exit
	fi
	sync -f "$users_folder" && printf '%s\n' "$server_name" | replace_durably "$users_folder/name"
)

accounts_of_samba_users() { local samba_users; samba_users=$(as_pair pdbedit -L) && printf '%s\n' "$samba_users" | list_unix_accounts; }

# ctdb has the passwords of both nodes' users, but the node that began the list knew only its own Unix accounts.
# A name or a number that the list has already is left to `user import`, which explains the conflict.
add_accounts_of_this_node() (
	lock_identity && found=$(accounts_of_samba_users) || exit
	merged=$(printf '%s\n' "$found" | awk -F: '
	{ kind = $1; sub(/^removed-/, "", kind); is_new = !((kind, $2) in taken || (kind, $3) in taken) }
	part == "list" { taken[kind, $2]; taken[kind, $3] }
	part == "list" || is_new && NF { lines[++count] = $0; line_of[$1, $2] = count }
	part == "here" && is_new && $1 == "user" { added[$2] }
	part == "here" && !is_new && $1 == "group" && ($1, $2) in line_of {
		at = line_of[$1, $2]
		for (i = split($4, names, ","); i; i--) if (names[i] in added) lines[at] = lines[at] (lines[at] ~ /:$/ ? "" : ",") names[i]
	}
	END { for (i = 1; i <= count; i++) print lines[i] }' part=list "$users_folder/accounts" part=here -) || exit
	printf '%s\n' "$merged" | replace_durably "$users_folder/accounts"
)

copy_samba_databases() { # whole files, because an export loses the counter that keeps a SID from being given twice
	local private backend passdb database
	private=$(owners_setting 'private dir') backend=$(owners_setting 'passdb backend')
	case $backend in
	tdbsam) passdb=$private/passdb.tdb ;;
	tdbsam:*) passdb=${backend#*:} ;;
	*)
		printf '%s has "passdb backend = %s", and only tdbsam can be taken over. To keep it, ' "$smb_conf" "${backend%%:*}"
		printf 'remove each [share.NAME] from cluster.toml, and on both nodes the line that includes orchestrate.conf\n'
		return 1 ;;
	esac
	rm -rf "$samba_folder.new" && install -d -m 755 "$samba_folder.new" && install -d -m 700 "$samba_folder.new/private" || return
	for database in "$(owners_setting 'state directory')"/*.tdb; do copy_database "$database" '' || return; done
	copy_database "$private/secrets.tdb" private && copy_database "$passdb" private/passdb.tdb &&
		sync -f "$samba_folder.new" && mv "$samba_folder.new" "$samba_folder"
}
copy_database() { [ ! -e "$1" ] || cp -p "$1" "$samba_folder.new/$2"; } # FILE TO

# The old name is $named_before, if there is one.
carry_sid_to_name() { # Samba stores the SID under the server's name, and would make a new one for a new name
	local sid
	[ -n "$named_before" ] || named_before=$(owners_setting 'netbios name')
	sid=$(server_name=$named_before; as_pair net getlocalsid) && as_pair net setlocalsid "${sid##* }"
}
