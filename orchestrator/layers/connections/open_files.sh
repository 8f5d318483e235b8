# What the clients of Samba and NFS have open in a mount. Reads only, and every tool has a limit. After node/look.sh.
look_open_files() { # MOUNT PROTOCOL...
	top=$(readlink -f "$1")
	say top
	printf '%s\n' "$top"
	[ "$2" != SMB ] || ! have smbstatus || { say smb; timeout -k 1 5 smbstatus --json --byterange 2>/dev/null; }
	[ "${3:-$2}" = NFS ] && [ -d /proc/fs/nfsd/clients ] && number=$(timeout -k 1 2 mountpoint -d "$top") || return 0
	number=$(printf '%02x:%02x' "${number%:*}" "${number#*:}")
	say nfs4
	timeout -k 1 5 grep -sE "^address:|superblock: \"$number:" /proc/fs/nfsd/clients/*/info /proc/fs/nfsd/clients/*/states
	look_nfs3_locks
}

look_nfs3_locks() { # the kernel tells only the inode, and a large file system cannot be searched to its end
	say nfs3
	set --
	while read -r _ _ _ _ holder file _; do
		case $file in "$number":*) ;; *) continue ;; esac
		{ read -r called <"/proc/$holder/comm"; } 2>/dev/null && [ "$called" = lockd ] || continue
		printf '%s\n' "${file##*:}"
		set -- "$@" -o -inum "${file##*:}"
	done </proc/locks
	[ $# = 0 ] || timeout -k 1 2 stdbuf -oL find "$top" -xdev -name '*[[:cntrl:]]*' -prune -o \( -false "$@" \) -printf '%i %P\n'
}
