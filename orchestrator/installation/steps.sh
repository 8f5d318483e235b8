# Installing and removing the supervisor and the hand-over of a node. After look.sh beside it, and node/lease.sh.
# Each part's digest is removed first and written last, so a step that was cut off is done again.
PROGRAMS=/usr/local/lib/orchestrate UPLOAD=$STATE/upload UNITS=/etc/systemd/system KEY_MARK=orchestrate-node

note() { # NAME TEXT: a file of $ON_NODE
	[ -d $ON_NODE ] || { mkdir -p ${ON_NODE%/*} && mkdir -m 700 $ON_NODE; } || return
	printf '%s\n' "$2" >"$ON_NODE/$1.new" && sync "$ON_NODE/$1.new" && mv "$ON_NODE/$1.new" "$ON_NODE/$1" && sync $ON_NODE ${ON_NODE%/*}
}

unpack() { # FOLDER
	tar -xzmf $UPLOAD --no-same-owner -C "$1" || { df -P "$1" | tail -n 1; rm -f $UPLOAD; return 1; }
	rm -f $UPLOAD
}

unpack_over() { # each file of the upload takes its place in $ON_NODE whole, and a unit in $UNITS
	rm -rf $ON_NODE/unpacked && mkdir $ON_NODE/unpacked && unpack $ON_NODE/unpacked && env sync -f $ON_NODE || return
	(cd $ON_NODE/unpacked && find . -type f) | while IFS= read -r file; do
		case $file in *.service) place=$UNITS/$file ;; *) place=$ON_NODE/$file ;; esac
		mkdir -p "${place%/*}" && mv -f "$ON_NODE/unpacked/$file" "$place" || exit
		! have restorecon || restorecon "$place"
	done || return
	rm -rf $ON_NODE/unpacked
}

# -- the program ---------------------------------------------------------------------------------------------------------

copy_program() { # OWNER DIGEST
	note owner "$1" && rm -f $ON_NODE/program $ON_NODE/settings || return
	for python in python3 python3.13 python3.12 python3.11 ''; do
		[ -n "$python" ] || { echo 'Python 3.11 or newer is needed, with its module cffi'; return 1; }
		! "$python" -c 'import sys, _cffi_backend; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || break
	done
	mkdir -p $PROGRAMS && folder=$(mktemp -d $PROGRAMS/version.XXXXXX) && chmod 755 "$folder" || return
	unpack "$folder" && can_import || { rm -rf "$folder"; return 1; }
	cat >$PROGRAMS/orchestrate.new <<-END
	#!/bin/sh
	# Written by orchestrate up. The lock keeps this version from being removed while it runs.
	# Without docstrings and column numbers, the supervisor takes 3 MiB less.
	exec 7<$folder && flock -s 7
	export PYTHONPATH=$folder
	[ "\$1 \$2" != 'supervise --standby' ] || exec $python -P -OO -X no_debug_ranges -m orchestrator "\$@"
	exec $python -P -m orchestrator "\$@"
	END
	chmod 755 $PROGRAMS/orchestrate.new && env sync -f $PROGRAMS && mv $PROGRAMS/orchestrate.new $PROGRAMS/orchestrate || return
	sync $PROGRAMS
	[ -e /usr/bin/orchestrate ] || [ -e /usr/local/bin/orchestrate ] || ln -sf $PROGRAMS/orchestrate /usr/local/bin/orchestrate || return
	remove_versions "$folder"
	if [ ! -s $ON_NODE/key ] || [ ! -s $ON_NODE/key.pub ]; then
		rm -f $ON_NODE/key $ON_NODE/key.pub
		ssh-keygen -q -t ed25519 -N '' -C $KEY_MARK -f $ON_NODE/key && sync $ON_NODE/key $ON_NODE/key.pub || return
	fi
	note program "$2"
}

can_import() { # from $folder, with $python. Our cryptography may be compiled for another processor
	imports() { PYTHONPATH=$folder "$python" -P -OO -X no_debug_ranges -c 'import orchestrator.cli.supervise, asyncssh' 2>&1; }
	ours=$(imports) && return
	rm -rf "$folder"/cryptography*
	imports >/dev/null && return
	printf 'the program does not start with %s: %s\n' "$python" "$(printf '%s\n' "$ours" | tail -n 1)"
	printf 'If this node has another kind of processor than your machine, install orchestrate here, and type `up` here\n'
	return 1
}

remove_versions() { # KEPT: the others go as soon as nothing runs from them
	for version in "$PROGRAMS"/version.*; do
		[ ! -d "$version" ] || [ "$version" = "$1" ] || flock -n "$version" rm -rf "$version" ||
			systemd-run -q --collect flock "$version" sh -c 'rm -rf "$0"; rmdir "$1" 2>/dev/null || :' "$version" $PROGRAMS
	done
}

# -- the keys ------------------------------------------------------------------------------------------------------------

admit_nodes() { # OWNER DIGEST USER KNOWN-HOSTS PEERS [KEY ADDRESSES]...
	note owner "$1" && rm -f $ON_NODE/admits && note known_hosts "$4" && note peers "$5" || return
	admits=$2 login=$3 lines=''
	shift 5
	while [ $# -ge 2 ]; do
		from=127.0.0.1,::1
		for address in $2; do
			for number in $(getent ahosts "$address" | while read -r found kind _; do [ "$kind" != STREAM ] || echo "$found"; done); do
				from=$from,$number
			done
		done
		lines="${lines}restrict,from=\"$from\" $1 $KEY_MARK
"
		shift 2
	done
	[ ! -r $ON_NODE/user ] || [ "$(cat $ON_NODE/user)" = "$login" ] || authorize "$(cat $ON_NODE/user)" '' || return
	note user "$login" && authorize "$login" "$lines" && note admits "$admits"
}

authorize() { # USER LINES: they replace our lines in its authorized_keys. The others stay as they are
	home=$(getent passwd "$1" | cut -d : -f 6)
	[ -d "$home" ] || { printf 'user %s has no home folder here\n' "$1"; return 1; }
	[ -d "$home/.ssh" ] || install -d -m 700 -o "$1" "$home/.ssh" || return
	# As that user, whose folder it is. The file may be a link, as on Proxmox
	printf '%s' "$2" | runuser -u "$1" -- sh -c '
		keys=$(readlink -f "$0/.ssh/authorized_keys") && umask 077 && rm -f "$keys.new" || exit
		{ [ ! -e "$keys" ] || grep -v " $1\$" "$keys" || [ $? = 1 ]; } >"$keys.new" && cat >>"$keys.new" &&
			sync "$keys.new" && mv "$keys.new" "$keys" && sync "${keys%/*}"' "$home" $KEY_MARK
}

# -- the supervisor ------------------------------------------------------------------------------------------------------

run_supervisor() { # OWNER DIGEST NODE...: it has to be able to log in to these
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
		rm -f $UPLOAD
		return 1
	done <$ON_NODE/peers
	rm -rf $ON_NODE/files
	unpack_over && enable_unit orchestrate-node && note settings "$settings"
}

enable_unit() { # UNIT: and start it anew
	systemctl -q enable "$1" && env sync -f $UNITS || return # `enable` also makes systemd read the file
	systemctl restart "$1" || { journalctl -q -u "$1" -n 8 -o cat; return 1; }
}

remove_unit() { # UNIT
	[ ! -e "$UNITS/$1.service" ] || { systemctl -q disable --now "$1" && rm "$UNITS/$1.service" && systemctl daemon-reload; }
}

remove_supervisor() { # its journal stays
	remove_unit orchestrate-node || return
	[ ! -r $ON_NODE/user ] || authorize "$(cat $ON_NODE/user)" '' || return
	[ "$(readlink /usr/local/bin/orchestrate)" != $PROGRAMS/orchestrate ] || rm /usr/local/bin/orchestrate
	rm -f $PROGRAMS/orchestrate $STATE/sent-alarms /run/orchestrate/ticket.*
	remove_versions ''
	rmdir $PROGRAMS 2>/dev/null # it stays while a version still runs
	find $ON_NODE -mindepth 1 -maxdepth 1 ! -name owner ! -name armed ! -name hand-over -exec rm -rf {} +
	[ -e $ON_NODE/armed ] || rm -rf $ON_NODE
}

# -- the hand-over -------------------------------------------------------------------------------------------------------

install_hand_over() { # OWNER DIGEST
	note owner "$1" && note armed none && unpack_over && enable_unit orchestrate-hand-over && note armed "$2"
}

remove_hand_over() { remove_unit orchestrate-hand-over && rm -rf $ON_NODE; }
