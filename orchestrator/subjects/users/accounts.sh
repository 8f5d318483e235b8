# Makes this node's Unix accounts from the pair's list. states/subjects/users/accounts.py describes that list.
# Needs: node/lease.sh subjects/users/act.sh subjects/users/hiding.sh
ACCOUNT_MARK='orchestrate user'

# For awk. A name that ends in _here or _with is about this node, the others are about the list.
COMPARING_FUNCTIONS='
	function has(list, name) { return index("," list ",", "," name ",") }
	function conflict(kind, name, number, numbers, holders) {
		if (name in numbers && numbers[name] != number) print "other-number", kind, name, number, numbers[name]
		else if (number in holders) print "number-taken", kind, name, number, holders[number]
		return name in numbers ? numbers[name] != number : number in holders
	}
	function set_members(group,    names, count, i, wanted, differs) {
		count = split(members_here[group], names, ",")
		for (i = 1; i <= count; i++)
			if (names[i] in deleted) continue
			else if (names[i] in known && (group in blocked || !has(members[group], names[i]))) { print "bar", names[i]; differs = 1 }
			else wanted = wanted "," names[i]
		count = split(members[group], names, ",")
		for (i = 1; i <= count; i++) if (names[i] in usable && !has(wanted, names[i])) { wanted = wanted "," names[i]; differs = 1 }
		if (differs && !(group in blocked)) print "members", group, substr(wanted, 2)
	}
'

# LIST: what this node has to change for it, a line each, and what stands in the way. "bar" names a user who would have wrong rights here.
# Only the local files are read, so that a take-over waits for no directory server.
account_differences() {
	local earlier
	earlier=$ACCOUNTS_FILE
	[ -e "$earlier" ] || earlier=/dev/null
	awk -F: -v OFS=: -v mark="$ACCOUNT_MARK" -v lowest="$first_number" -v highest="$last_number" "$COMPARING_FUNCTIONS"'
	part == "earlier" && $1 == "group" || part == "list" && $1 == "removed-group" { former[$2, $3] }
	part == "list" && $1 == "removed-user" { known[$2] }
	part == "list" && $1 == "user" { uid[$2] = $3; main[$2] = $4; known[$2] }
	part == "list" && $1 == "group" { gid[$2] = $3; members[$2] = $4 }
	part == "passwd" {
		listed = $1 in uid && uid[$1] == $3
		if (!listed && $5 == mark) { print "delete-user", $1; print "bar", $1; deleted[$1]; next }
		uid_here[$1] = $3; main_here[$1] = $4
		if (!listed) user_with[$3] = $1
	}
	part == "group" {
		listed = $1 in gid && gid[$1] == $3
		if (!listed && ($1, $3) in former) {
			if ($3 < lowest || $3 > highest) emptied[$1]
			else {
				print "delete-group", $1
				for (name in uid) if (has($4, name)) print "bar", name
				next
			}
		}
		gid_here[$1] = $3; members_here[$1] = $4
		if (!listed) group_with[$3] = $1
	}
	END {
		for (name in gid)
			if (conflict("group", name, gid[name], gid_here, group_with)) { blocked[name]; blocked_gid[gid[name]] }
			else if (!(name in gid_here)) print "add-group", name, gid[name]
		for (name in uid) {
			if (uid[name] in user_with) print "bar", user_with[uid[name]]
			if (conflict("user", name, uid[name], uid_here, user_with) || main[name] in blocked_gid) { print "bar", name; continue }
			usable[name]
			if (!(name in uid_here)) print "add-user", name, uid[name], main[name]
			else if (main_here[name] != main[name]) { print "main-group", name, main[name]; print "bar", name }
		}
		for (name in gid) set_members(name)
		for (name in emptied) if (!(name in gid)) set_members(name)
	}' part=earlier "$earlier" part=list "$1" part=passwd /etc/passwd part=group /etc/group
}

change_accounts() { # reads lines of account_differences. A tool that fails says why, and the next comparison shows what is left
	local change account value main_group
	while IFS=: read -r change account value main_group; do
		case $change in
		delete-user) userdel -f -- "$account" ;;
		delete-group) ! getent group "$account" >/dev/null || groupdel -- "$account" ;; # userdel may have taken it along
		add-group) groupadd -g "$value" -- "$account" ;;
		add-user) add_unix_user "$account" "$value" "$main_group" ;;
		main-group) usermod -g "$value" -- "$account" ;;
		members) gpasswd -M "$value" -- "$account" ;;
		esac </dev/null >&2
	done
}

add_unix_user() { # NAME UID GID: as `new_lines_of` has it. Debian 12's usermod cannot empty the home
	useradd -r -K SYS_UID_MAX="$2" -l -M -d /nonexistent -s /bin/false -c "$ACCOUNT_MARK" -u "$2" -g "$3" -- "$1" &&
		usermod -d '' -- "$1"
}

# DIFFERENCES: all new users and groups with four calls in place of three for each user. What fails is left to `change_accounts`.
append_accounts() {
	local file names elsewhere
	names=$(printf '%s\n' "$1" | sed -n 's/^add-user:\([^:]*\):.*/\1/p')
	# shellcheck disable=SC2086 # a name has no space
	elsewhere=$(timeout -k 1 5 getent passwd -- $names | cut -d : -f 1) # such as in LDAP. useradd names the cause
	for file in gshadow group shadow passwd; do
		[ -e "/etc/$file" ] || continue
		printf '%s\n' "$1" | new_lines_of "$file" "$elsewhere" >"$RUN/accounts.new" && append_with_lock "$file" || break
	done
	rm -f "$RUN/accounts.new" "$RUN/accounts.skipped"
}

new_lines_of() { # FILE NAMES-TO-SKIP: from differences on stdin. A user cannot log in, and has no home for [homes] to offer
	printf '%s\n' "$2" >"$RUN/accounts.skipped" || return
	awk -F: -v OFS=: -v file="$1" -v mark="$ACCOUNT_MARK" -v seconds="$(date +%s)" '
	FILENAME != "-" { taken[$1]; if (file !~ /shadow/) taken[$3]; next }
	$2 in taken || $3 in taken { next }
	$1 == "add-group" && file == "gshadow" { print $2, "!", "", "" }
	$1 == "add-group" && file == "group" { print $2, "x", $3, "" }
	$1 == "add-user" && file == "shadow" { print $2, "!", int(seconds / 86400), "", "", "", "", "", "" }
	$1 == "add-user" && file == "passwd" { print $2, "x", $3, $4, mark, "", "/bin/false" }' "$RUN/accounts.skipped" "/etc/$1" -
}

# FILE. vipw takes the locks of useradd, and replaces the file as a whole. It drops an edit that has left the time of the file as it was.
# It leaves flushing to the editor: without that, a power cut turns the new lines into zeros.
append_with_lock() {
	local tool=vipw options=-q
	[ -s "$RUN/accounts.new" ] || return 0
	case $1 in g*) tool=vigr ;; esac
	case $1 in *shadow) options=-qs ;; esac
	VISUAL="sh -c 'cat $RUN/accounts.new >>\"\$0\" && touch -d @1 \"\$0\" && sync \"\$0\"'" "$tool" "$options" </dev/null >&2 && touch "/etc/$1"
}

read_change_time() { # LIST, into $changed_at
	changed_at=''
	[ ! -r "$1" ] || { read -r _; read -r changed_at; } <"$1"
	case $changed_at in changed:*[!0-9]*) changed_at=0 ;; changed:?*) changed_at=${changed_at#*:} ;; *) changed_at=0 ;; esac
}

went_back() { # LIST: it is older than this node's copy
	local changed_at own
	read_change_time $ACCOUNTS_FILE
	own=$changed_at
	read_change_time "$1"
	[ "$changed_at" -lt "$own" ]
}

apply_accounts() ( # LIST: prints the differences that are left
	mkdir -p "$RUN" && exec 8>"$RUN/accounts.lock" && flock 8 || exit
	! went_back "$1" || set -- $ACCOUNTS_FILE # an old list would bring removed users back
	left=$(account_differences "$1") || exit
	case $left in *add-user:*)
		printf '%s\n' "$left" | grep '^delete-' | change_accounts
		left=$(account_differences "$1") && append_accounts "$left"
		left=$(account_differences "$1") || exit
		forget_cached_accounts ;;
	esac
	for _ in 1 2; do # userdel also deletes a group of the same name, which the list may still have
		[ -n "$left" ] || break
		printf '%s\n' "$left" | change_accounts
		left=$(account_differences "$1") || exit
		forget_cached_accounts
	done
	bar_users "$left" && hide_folder || exit
	printf '%s\n' "$left"
	cmp -s "$1" $ACCOUNTS_FILE || { forget_cached_accounts; mkdir -p $STATE && replace_durably $ACCOUNTS_FILE <"$1"; }
	exit 0 # a full root disk must not prevent a take-over
)

forget_cached_accounts() { # Samba keeps the SID of a number for a week, and the NFS server its groups for half an hour
	net -s /dev/null cache flush >&2
	[ ! -e /proc/net/rpc/auth.unix.gid/flush ] || date +%s >/proc/net/rpc/auth.unix.gid/flush
}

# DIFFERENCES. A running smbd keeps a share's setting if its line is only removed, so it first gets a file that names no user.
bar_users() {
	local barred
	case $1 in *bar:*) ;; *) [ -e $BARRED_USERS_FILE ] || return 0 ;; esac
	barred=$(printf '%s\n' "$1" | sed -n 's/^bar:\(.*\)/"\1"/p' | sort -u | tr '\n' ' ')
	{ owners_smb_conf; grep -sv "include = $BARRED_USERS_FILE" /etc/samba/orchestrate.conf; } |
		with_smb_conf testparm 2>/dev/null | awk -v barred="$barred" '
	function end_section() { if (section != "") print section "\n\tinvalid users = " barred own of_modules }
	/^\[/ { end_section(); section = $0; own = everywhere; of_modules = "" }
	/^\t[^=]*:[^=]* =/ && section != "[global]" { of_modules = of_modules "\n" $0 } # as in hiding.sh
	sub(/^\tinvalid users =/, "") { own = $0; if (section == "[global]") everywhere = own }
	END { end_section(); section = "[global]"; own = everywhere; of_modules = ""; end_section() }' | replace_durably $BARRED_USERS_FILE || return
	reload_running_smbd
	[ -n "$barred" ] || rm $BARRED_USERS_FILE
}

replace_durably() { cat >"$1.new" && chmod 644 "$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"; } # FILE, from stdin

# Reads `pdbedit -L`, and prints those users with their groups as lines of the list. Groups such as sudo stay a matter of each node.
list_unix_accounts() {
	awk -F: -v OFS=: -v shared=" $shared_system_groups " '
	part == "samba" { samba[tolower($1)] }
	part == "passwd" && tolower($1) in samba && $3 != 0 && $1 != "nobody" { print "user", $1, $3, $4; user[$1]; main[$4] }
	part == "group" {
		members = ""
		count = split($4, names, ",")
		for (i = 1; i <= count; i++) if (names[i] in user) members = members "," names[i]
		if ($3 in main || members != "" && ($3 >= 1000 || index(shared, " " $1 " "))) print "group", $1, $3, substr(members, 2)
	}' part=samba - part=passwd /etc/passwd part=group /etc/group
}
