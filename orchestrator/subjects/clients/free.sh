# Ends a client's session on this node. A session that has ended meanwhile is no error.
end_smb_session() { # PID. Asked to end, smbd would keep the durable handles, and the client would take them back.
	local called
	{ read -r called <"/proc/$1/comm"; } 2>/dev/null || return 0
	case $called in smbd*) kill -s KILL "$1" ;; *) return 0 ;; esac
	while grep -qs '^State:[[:space:]]*[^Z[:space:]]' "/proc/$1/status"; do sleep 0.1; done
}

end_nfs_session() { # NUMBER
	[ ! -d "/proc/fs/nfsd/clients/$1" ] || echo expire >"/proc/fs/nfsd/clients/$1/ctl"
}

print_existing() { # PATH...
	local path
	for path in "$@"; do [ ! -e "$path" ] || printf '%s\0' "$path"; done
}
