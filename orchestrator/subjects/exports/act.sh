# Makes the folders of the exports, and tells the NFS server what has changed.
# Needs: layers/act.sh node/lease.sh subjects/exports/look.sh subjects/shares/folders.sh

# VERSION ADDRESS [NAME MOUNT PATH open|leave]...: VERSION stands for the exports, so that the call changes with them. ADDRESS: the server
# runs where that is, or always for "-". A folder that cannot be made holds back neither the others nor a withdrawn right.
# `reload_exports` reads ADDRESS as $followed.
apply_exports() {
	local followed="$2" exports_code=0
	shift 2
	while [ $# -ge 4 ]; do
		(make_export_folder "$2" "$3" "$4") || { printf 'so the export %s is not as cluster.toml says\n' "$1"; exports_code=1; }
		shift 4
	done
	reload_exports && return "$exports_code"
}

make_export_folder() { # MOUNT PATH open|leave. NFS lets machines in, so each of their users may create files
	enter_folder "$1" "$2" || return
	[ "$3" = open ] && is_unused_folder || return 0
	chmod 1777 . && sync .
}

reload_exports() { # clients keep their connections and locks, unless the server is older than the first export, or than the address
	if [ "$followed" != - ]; then
		! has_nfs_address || serves_for "$followed" || start_nfs_for_address || return
		# The address may have moved during that start.
		has_nfs_address || is_given_nfs_address || { ! nfsd_runs || service stop nfs-server; return; }
	fi
	! serves_other_versions || service restart nfs-server || return
	local complaints code=0
	complaints=$(timeout -k 1 30 exportfs -r 2>&1) || code=$?
	[ -z "$complaints" ] || printf '%s\n' "$complaints" >&2
	[ "$code" != 1 ] || ! are_owners_slips "$complaints" || return 0
	return "$code"
}
serves_other_versions() { # the server reads them only at its start
	local versions
	[ -r "$NFS_CONF" ] && nfsd_runs && [ -r /proc/fs/nfsd/versions ] && read -r versions </proc/fs/nfsd/versions || return
	case $versions in *+3*) grep -qx 'vers3 = n' "$NFS_CONF" ;; *) grep -qx 'vers3 = y' "$NFS_CONF" ;; esac
}
has_nfs_address() { [ -n "$(ip -o addr show to "$followed")" ]; }
is_given_nfs_address() { # ctdb chooses the interface, then starts the server, and adds the address last
	case $(timeout -k 1 10 ctdb ipinfo "$followed" 2>/dev/null) in *'(active)'*) ;; *) return 1 ;; esac
}
start_nfs_for_address() { # `start` joins a start that is under way, and `restart` would kill it
	systemctl daemon-reload && service start nfs-server || return
	serves_for "$followed" || service restart nfs-server
}

# TEXT: exportfs fails for a slip in the owner's files, but exports all else, and `check` names that slip. If one of our folders is
# missing, `make_export_folder` has failed. A second line for one of our exports is no such slip, because it wins over ours.
are_owners_slips() {
	case $1 in '' | */orchestrate.exports:*) return 1 ;; esac
	! printf '%s\n' "$1" | grep -qvE '^( |$)|^exportfs: (/etc/exports|Failed to (stat|resolve) |No (options|host name) )'
}
serves_for() { local served_for; nfsd_runs && [ -r $NFS_SETTINGS_FILE ] && read -r _ served_for <$NFS_SETTINGS_FILE && [ "$served_for" = "$1" ]; } # ADDRESS
