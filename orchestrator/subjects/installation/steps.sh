# Installing and removing the supervisor and the hand-over of a node.
# Each part's digest is removed first and written last, so a step that was cut off is done again.
# Needs: node/lease.sh node/look.sh node/look_managers.sh subjects/installation/look.sh subjects/preparation/sudo_rule.sh
PROGRAMS=$PROGRAM_FOLDER UNITS=/etc/systemd/system KEY_MARK=orchestrate-node

note() { # NAME TEXT: a file of $ON_NODE
	[ -d $ON_NODE ] || { mkdir -p ${ON_NODE%/*} && mkdir -m 700 $ON_NODE; } || return
	printf '%s\n' "$2" >"$ON_NODE/$1.new" && sync "$ON_NODE/$1.new" && mv "$ON_NODE/$1.new" "$ON_NODE/$1" && sync $ON_NODE ${ON_NODE%/*}
}

unpack() { # FOLDER
	tar -xzmf $UPLOAD_FILE --no-same-owner -C "$1" || { df -P "$1" | tail -n 1; rm -f $UPLOAD_FILE; return 1; }
	rm -f $UPLOAD_FILE
}

unpack_over() { # each file of the upload takes its place in $ON_NODE whole, and a unit in $UNITS; into $replaced those that differed
	rm -rf $ON_NODE/unpacked && mkdir $ON_NODE/unpacked && unpack $ON_NODE/unpacked && env sync -f $ON_NODE || return
	replaced=$( (cd $ON_NODE/unpacked && find . -type f) | place_unpacked) || return
	rm -rf $ON_NODE/unpacked
}

place_unpacked() { # a unit that is the same keeps its time, or systemd would want to read all units again
	local file place
	while IFS= read -r file; do
		case $file in *.service | *.scope.d/*) place=$UNITS/$file ;; *) place=$ON_NODE/$file ;; esac
		if cmp -s "$ON_NODE/unpacked/$file" "$place"; then
			case $file in *.service) continue ;; esac
		else
			printf '%s\n' "$file"
		fi
		mkdir -p "${place%/*}" && mv -f "$ON_NODE/unpacked/$file" "$place" || return
		! have restorecon || restorecon "$place" || return
	done
}

# -- the program ---------------------------------------------------------------------------------------------------------

copy_program() { # OWNER DIGEST. `can_import` reads $folder
	local folder
	find_python || { echo 'Python 3.11 or newer is needed, with its module cffi'; return 1; }
	note owner "$1" && rm -f $ON_NODE/program $ON_NODE/settings || return
	mkdir -p $PROGRAMS && folder=$(mktemp -d $PROGRAMS/version.XXXXXX) && chmod 755 "$folder" || return
	unpack "$folder" && can_import || { rm -rf "$folder"; return 1; }
	cat >$PROGRAMS/orchestrate.new <<-END
	#!/bin/sh
	# Written by orchestrate up. The lock keeps this version from being removed while it runs.
	# Without docstrings and column numbers, the supervisor takes 3 MiB less.
	exec 7<$folder && flock -s 7
	export PYTHONPATH=$folder
	[ "\$1 \$2" != 'supervise --standby' ] || exec $python -P -OO -X no_debug_ranges -m orchestrator "\$@"
	[ "\$1" != --module ] || { shift; exec $python -P -m "\$@"; }
	exec $python -P -m orchestrator "\$@"
	END
	chmod 755 $PROGRAMS/orchestrate.new && env sync -f $PROGRAMS && mv $PROGRAMS/orchestrate.new $PROGRAMS/orchestrate || return
	sync $PROGRAMS
	[ -e /usr/bin/orchestrate ] || [ -e "$PROGRAM_LINK" ] || ln -sf $PROGRAMS/orchestrate "$PROGRAM_LINK" || return
	remove_versions "$folder"
	if [ ! -s $ON_NODE/key ] || [ ! -s $ON_NODE/key.pub ]; then
		rm -f $ON_NODE/key $ON_NODE/key.pub
		ssh-keygen -q -t ed25519 -N '' -C $KEY_MARK -f $ON_NODE/key && sync $ON_NODE/key $ON_NODE/key.pub || return
	fi
	note python "$python_found" && note program "$2"
}

can_import() { # from $folder, with $python. The node's own cryptography takes the place of one that it cannot load
	local ours
	imports() { PYTHONPATH=$folder "$python" -P -OO -X no_debug_ranges -c 'import orchestrator.cli.supervise, asyncssh' 2>&1; }
	ours=$(imports) && return
	rm -rf "$folder"/cryptography*
	imports >/dev/null && return
	printf 'the program does not start with %s: %s\n' "$python" "$(printf '%s\n' "$ours" | tail -n 1)"
	return 1
}

remove_versions() { # KEPT: the others go as soon as nothing runs from them
	local version
	for version in "$PROGRAMS"/version.*; do
		[ ! -d "$version" ] || [ "$version" = "$1" ] || flock -n "$version" rm -rf "$version" ||
			systemd-run -q --collect flock "$version" sh -c 'rm -rf "$0"; rmdir "$1" 2>/dev/null || :' "$version" $PROGRAMS
	done
}

# -- the account ---------------------------------------------------------------------------------------------------------

# `AllowUsers`, PAM or sudoers may keep a new account out, which only a login shows.
make_account() { # OWNER ADDRESS PORT USER yes|no: with yes, the nodes then use the login of USER if its sudo needs no password
	local said home keys_target
	note owner "$1" && rm -f $ON_NODE/account || return
	getent passwd $NODE_ACCOUNT >/dev/null ||
		useradd --system --user-group --home-dir $ACCOUNT_HOME --shell /bin/sh --password '*' $NODE_ACCOUNT || return
	is_our_account || { printf 'the name %s belongs to another account. Rename that one\n' $NODE_ACCOUNT; return 1; }
	install -d -m 700 -o $NODE_ACCOUNT $ACCOUNT_HOME $ACCOUNT_HOME/.ssh || return
	! { have selinuxenabled && selinuxenabled; } || chcon -t ssh_home_t $ACCOUNT_HOME/.ssh || return
	printf '%s ALL=(root) NOPASSWD: ALL\n' $NODE_ACCOUNT | replace_sudo_rules $ACCOUNT_SUDO_RULE || return
	if said=$(try_account "$2" "$3" 2>&1); then env sync -f /etc && note account "made $4"; return; fi
	if [ "$5" = yes ] && runuser -u "$4" -- sudo -k -n true 2>/dev/null; then remove_account && note account refused; return; fi
	printf '%s cannot log in at %s, port %s, and use sudo: %s. ' $NODE_ACCOUNT "$2" "$3" "$said"
	printf 'If sshd_config has AllowUsers or AllowGroups, add %s there, and reload sshd\n' $NODE_ACCOUNT
	return 1
}

is_our_account() { [ "$(getent passwd $NODE_ACCOUNT | cut -d : -f 6)" = $ACCOUNT_HOME ]; }

try_account() { # ADDRESS PORT: of this node, with a key that is used once. The keys that the nodes have work from now on
	local key="$ON_NODE/trial-key" lines='' code
	have ssh || return 0 # a node without storage needs none
	[ ! -r $ON_NODE/authorized ] || lines="$(cat $ON_NODE/authorized)
"
	rm -f "$key" "$key.pub" && ssh-keygen -q -t ed25519 -N '' -C "$KEY_MARK:$(uname -n)" -f "$key" || return
	authorize $NODE_ACCOUNT "${lines}restrict $(cat "$key.pub")
" && ssh -n -F /dev/null -i "$key" -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -o LogLevel=ERROR \
		-o BatchMode=yes -o ConnectTimeout=60 -p "$2" -l $NODE_ACCOUNT "$1" 'sudo -n true'
	code=$?
	rm -f "$key" "$key.pub"
	authorize $NODE_ACCOUNT "$lines" && return $code
}

remove_account() { # a command that has logged in with it leaves it, without keys
	is_our_account && [ "${SUDO_USER:-}" != $NODE_ACCOUNT ] || return 0
	rm -rf $ACCOUNT_SUDO_RULE $ACCOUNT_HOME && userdel --force $NODE_ACCOUNT
}

# -- the keys ------------------------------------------------------------------------------------------------------------

# Several machines can share one authorized_keys, as on Proxmox or NFS. So each node marks its lines with its own name.
admit_nodes() { # OWNER DIGEST USER KNOWN-HOSTS PEERS [KEY ADDRESSES]...
	local admits login new_peers lines from address number
	note owner "$1" && rm -f $ON_NODE/admits $ON_NODE/authorized && note known_hosts "$4" || return
	admits=$2 login=$3 new_peers=$5 lines=''
	shift 5
	while [ $# -ge 2 ]; do
		from=127.0.0.1,::1
		for address in $2; do
			for number in $(numbers_of_host "$address"); do from=$from,$number; done
		done
		lines="${lines}restrict,from=\"$from\" $1 $KEY_MARK:$(uname -n)
"
		shift 2
	done
	[ ! -r $ON_NODE/user ] || [ "$(cat $ON_NODE/user)" = "$login" ] || withdraw_keys || return
	[ ! -r $ON_NODE/peers ] || [ "$(cat $ON_NODE/peers)" = "$new_peers" ] || rm -f $ON_NODE/settings # the supervisor reads them at its start
	note user "$login" && authorize "$login" "$lines" && note peers "$new_peers" || return
	note keys-file "$login
$home/.ssh/authorized_keys
$keys_target" && note authorized "$lines" && note admits "$admits"
}

withdraw_keys() { # from the account that has them, unless that is gone
	[ ! -r $ON_NODE/user ] || ! getent passwd "$(cat $ON_NODE/user)" >/dev/null || authorize "$(cat $ON_NODE/user)" ''
}

numbers_of_host() { getent ahosts "$1" | while read -r found kind _; do [ "$kind" != STREAM ] || echo "$found"; done; }

own_key_lines() { # patterns for grep. A line with the bare mark is ours if it has the key or the address of one of our nodes
	local address
	echo " $KEY_MARK:$(uname -n | sed 's/\./\\./g')\$"
	[ ! -r $ON_NODE/key.pub ] || echo " $(cut -d ' ' -f 2 $ON_NODE/key.pub) $KEY_MARK\$"
	[ ! -r $ON_NODE/peers ] || while read -r _ _ address _; do
		numbers_of_host "$address" | sed -e '/^127\./d' -e '/^::1$/d' -e 's/\./\\./g' -e "s/.*/,&[,\"].* $KEY_MARK\$/"
	done <$ON_NODE/peers
}

# Also sets $home.
authorize() { # USER LINES: they replace our lines in its authorized_keys, which is $keys_target. The others stay as they are
	home=$(getent passwd "$1" | cut -d : -f 6)
	[ -d "$home" ] || { printf 'user %s has no home folder here\n' "$1"; return 1; }
	# As that user, whose folder it is. The file may be a link. mkdir is a lock on every shared file system; one that
	# stays for 15 s was left by a power cut
	keys_target=$(printf '%s' "$2" | runuser -u "$1" -- sh -c '
		umask 077 && mkdir -p "$0/.ssh" && keys=$(readlink -f "$0/.ssh/authorized_keys") || exit
		new=$keys.$2.new tries=75
		until mkdir "$keys.orchestrate" 2>/dev/null || [ $tries = 0 ]; do tries=$((tries - 1)); sleep 0.2; done
		trap "rm -f \"\$new\"; rmdir \"\$keys.orchestrate\"" EXIT
		{ [ ! -e "$keys" ] || grep -av -e "$1" "$keys" || [ $? = 1 ]; } >"$new" && cat >>"$new" &&
			sync "$new" && mv "$new" "$keys" && sync "${keys%/*}" && printf %s "$keys"' "$home" "$(own_key_lines)" "$(uname -n)")
}

# -- the supervisor ------------------------------------------------------------------------------------------------------

run_supervisor() { # OWNER DIGEST NODE...: it has to be able to log in to these
	local settings name login address port root_there said packed replaced was_installed=no
	[ ! -e $ON_NODE/settings ] || was_installed=yes # not after a new program, or if this step was cut off
	note owner "$1" && rm -f $ON_NODE/settings || return
	settings=$2
	shift 2
	while read -r name login address port; do
		case " $* " in *" $name "*) ;; *) continue ;; esac
		root_there=true
		[ "$login" = root ] || root_there='sudo -n true'
		said=$(ssh -n -F /dev/null -i $ON_NODE/key -o UserKnownHostsFile=$ON_NODE/known_hosts -o BatchMode=yes -o ConnectTimeout=20 \
			-p "$port" -l "$login" "$address" "$root_there" 2>&1) && continue
		printf 'this node cannot log in to %s as %s@%s, port %s: %s. ' "$name" "$login" "$address" "$port" "$said"
		printf 'In cluster.toml, write address_on_nodes in [node.%s], or user in [ssh]\n' "$name"
		rm -f $UPLOAD_FILE
		return 1
	done <$ON_NODE/peers
	packed=$(tar -tzf $UPLOAD_FILE)
	case $packed in *versions.json*) ;; *) remove_guard_of_versions || { rm -f $UPLOAD_FILE; return 1; } ;; esac
	for name in "$ON_NODE"/files/*; do
		case $packed in *"files/${name##*/}"*) ;; *) [ ! -e "$name" ] || rm -f "$name" ;; esac
	done
	mark_untried
	unpack_over || return
	if [ "$was_installed" = yes ] && units_are_as_they_were "$replaced"; then
		env sync -f $ON_NODE && reload_supervisor "$replaced" || return
	else
		{ [ ! -e $ON_NODE/versions.json ] || enable_unit "$VERSIONS_UNIT"; } && enable_unit "$SUPERVISOR_UNIT" || return
	fi
	mark_untried # until it ended, the old supervisor could renew the result for its own settings
	note settings "$settings"
}

reload_supervisor() { # REPLACED-FILES: it reads cluster.toml again on a signal, and the other files only at its start
	if [ "$1" = ./cluster.toml ] && unit_runs "$SUPERVISOR_UNIT"; then systemctl reload "$SUPERVISOR_UNIT"; else restart_unit "$SUPERVISOR_UNIT"; fi
}

units_are_as_they_were() { # REPLACED-FILES: then the pool guard goes on, and systemd need not read its units again
	case $1 in *.service* | *versions.json*) return 1 ;; esac
	starts_at_boot "$SUPERVISOR_UNIT" || return
	[ ! -e $ON_NODE/versions.json ] || { unit_runs "$VERSIONS_UNIT" && starts_at_boot "$VERSIONS_UNIT"; }
}

mark_untried() { # the rehearsal's record
	local uptime
	now && mkdir -p "$RUN" && printf '%s - {"complete": false, "failures": []}\n' "${uptime%.*}" >$REHEARSAL_FILE
}

enable_unit() { # UNIT: and start it anew
	systemctl -q enable "$1" && env sync -f $UNITS && restart_unit "$1" # `enable` also makes systemd read the file
}

restart_unit() { # UNIT
	local uptime began
	now && began=${uptime%.*}
	systemctl restart "$1" && return
	now && journalctl -q -u "$1" -n 8 -o cat --since "-$((${uptime%.*} - began + 2))s" # older lines would suggest a wrong cause
	return 1
}

remove_unit() { # UNIT
	[ ! -e "$UNITS/$1.service" ] || { systemctl -q disable --now "$1" && rm "$UNITS/$1.service" && systemctl daemon-reload; }
}

remove_guard_of_versions() {
	local kept
	[ -e $ON_NODE/versions.json ] || return 0
	for kept in /dev/mapper/*_version_2*; do
		[ -e "$kept" ] || continue
		echo 'it still has versions, which would fill their pool without a guard. To delete them: orchestrate versions delete --all'
		return 1
	done
	remove_unit "$VERSIONS_UNIT" && $PROGRAMS/orchestrate --module orchestrator.subjects.versions.on_node uninstall &&
		rm -rf $ON_NODE/versions.json "$LAST_DIR/version" "$STATE/versions-lost" "$RUN/versions"
}

remove_supervisor() { # its journal stays
	remove_guard_of_versions || return
	remove_unit "$SUPERVISOR_UNIT" && remove_unit "$STEPS_UNIT" || return
	withdraw_keys && remove_account || return
	[ "$(readlink "$PROGRAM_LINK")" != $PROGRAMS/orchestrate ] || rm "$PROGRAM_LINK"
	rm -rf $PROGRAMS/orchestrate $SENT_ALARMS_FILE $TICKET_FILE.* $REHEARSAL_FILE $REHEARSAL_WANTED_FILE $RESERVE_DIR $SERVED_WITH_DIR
	remove_versions ''
	rmdir $PROGRAMS 2>/dev/null # it stays while a version still runs
	find $ON_NODE -mindepth 1 -maxdepth 1 ! -name owner ! -name armed ! -name hand-over -exec rm -rf {} +
	[ -e $ON_NODE/armed ] || rm -rf $ON_NODE
}

# -- the hand-over -------------------------------------------------------------------------------------------------------

install_hand_over() { # OWNER DIGEST
	note owner "$1" && note armed none && unpack_over && enable_unit "$HAND_OVER_UNIT" && note armed "$2"
}

remove_hand_over() {
	rm -f "$LOGINS_DROP_IN"
	rmdir "${LOGINS_DROP_IN%/*}" 2>/dev/null # it stays if it has other files
	remove_unit "$HAND_OVER_UNIT" && rm -rf $ON_NODE
}
