# The clients of Samba and NFS, and what they have open. Reads only, and every tool has a limit.
# Needs: node/look.sh
look_smb_clients() { # SECONDS SMBSTATUS... On a standby, smbstatus would make its folders in the empty mount point.
	grep -qs '^smbd' /proc/[0-9]*/comm || return 0
	say smb
	said=$(timeout -k 1 "$@" 2>&1) || { printf 'exit %s: %s\n' "$?" "$(printf '%s\n' "$said" | tail -n 1)"; return 0; }
	printf '%s\n' "$said"
	say users
	printf '%s\n' "$said" | awk '$1 ~ /^[0-9:.]+$/ && $2 ~ /^[0-9]+$/ && !seen[$2]++ { print $2 }' | timeout -k 1 5 xargs -r getent passwd | cut -d : -f 1,3
	say shares
	timeout -k 1 5 testparm -s 2>/dev/null | grep -E '^\[|^[[:space:]]path = '
	say ctdb
	! have ctdb || timeout -k 1 5 ctdb pnn 2>/dev/null
}

look_mounts() { # MOUNT...
	for mount in "$@"; do
		top=$(readlink -f "$mount")
		say "mount $mount"
		printf '%s\n' "$top"
		number=$(timeout -k 1 2 mountpoint -d "$top" 2>/dev/null) || continue
		number=$(printf '%02x:%02x' "${number%:*}" "${number#*:}")
		printf '%s\n' "$number"
		look_nfs3_locks
	done
}

look_nfs3_locks() { # the kernel tells only the inode, and a large file system cannot be searched to its end
	set --
	while read -r _ _ _ _ holder file _; do
		case $file in "$number":*) ;; *) continue ;; esac
		{ read -r called <"/proc/$holder/comm"; } 2>/dev/null && [ "$called" = lockd ] || continue
		printf '%s\n' "${file##*:}"
		set -- "$@" -o -inum "${file##*:}"
	done </proc/locks
	[ $# = 0 ] || timeout -k 1 2 stdbuf -oL find "$top" -xdev -name '*[[:cntrl:]]*' -prune -o \( -false "$@" \) -printf '%i %P\n'
}

look_nfs4_clients() {
	say nfs4
	[ -d /proc/fs/nfsd/clients ] || return 0
	timeout -k 1 5 grep -sHE '^address:|superblock: ' /proc/fs/nfsd/clients/*/info /proc/fs/nfsd/clients/*/states
	[ $? -lt 124 ] || say nfs4 late
}

look_inode() { # PATH, by which NFS's files are recognised
	say inode
	[ -d /proc/fs/nfsd/clients ] && timeout -k 1 2 stat -c '%d %i %F' "$1" 2>/dev/null
}
