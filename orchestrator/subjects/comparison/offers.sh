# What Samba and NFS would offer on this node, by their own programs. Changes nothing.
# Needs: node/look.sh subjects/comparison/look.sh
look_offered_shares() { # SMB_CONF. One on the replicated disk cannot be read on a standby
	local usershare
	have testparm && [ -r "$1" ] || return 0
	say testparm; { timeout -k 1 10 testparm -s "$1" >/dev/null; } 2>&1
	say shares; timeout -k 1 10 testparm -s "$1" 2>/dev/null
	if [ "$(timeout -k 1 10 testparm -s --section-name=homes --parameter-name='read only' "$1" 2>/dev/null)" = No ]; then
		! has_replicated_home || say replicated-homes
	fi
	for usershare in "$(timeout -k 1 10 testparm -s --parameter-name='usershare path' "$1" 2>/dev/null || printf /nonexistent)"/*; do
		[ ! -f "$usershare" ] || { say usershares; timeout -k 1 10 net -s "$1" usershare info --long 2>/dev/null; }
		break
	done
}
has_replicated_home() { # of a person
	awk -F : '$3 >= 1000 && $3 != 65534 { print $6 }' /etc/passwd | xargs -r -d '\n' readlink -m -- | {
		while IFS= read -r home; do ! (mounted='' && is_replicated "$home") || exit 0; done
		exit 1
	}
}

# exportfs has no dry run. So it gets an empty folder for its tables, and no /proc through which it could reach the kernel's server.
# shellcheck disable=SC2016 # the script is for another shell
look_offered_exports() {
	local tables
	have exportfs || return 0
	tables=$(nfsconf --get mountd state-directory-path 2>/dev/null)
	say exported; [ ! -r "${tables:-/var/lib/nfs}/etab" ] || cat "${tables:-/var/lib/nfs}/etab"
	say exportfs
	timeout -k 1 15 unshare --mount --propagation slave sh -c '
		{ [ -z "$0" ] || [ ! -d "$0" ] || mount -t tmpfs tables "$0"; } && mount -t tmpfs tables /var/lib && mkdir /var/lib/nfs &&
			mount -t tmpfs nothing /proc || exit
		: >"${0:-/var/lib/nfs}/etab" || exit
		LC_ALL=C exportfs -r
		printf "\n==exports\n"; cat "${0:-/var/lib/nfs}/etab"' "$tables" 2>&1
}

look_folders() { # PATH...: a line for each, with replicated|bound|own and yes|no
	local path real
	say folders
	for path; do
		real=$(readlink -m -- "$path")
		if (mounted='' && is_replicated "$real"); then printf replicated
		elif is_replicated "$real" || is_on_drbd "$real"; then printf bound
		else printf own; fi
		if [ -d "$real" ]; then printf ' yes\n'; else printf ' no\n'; fi
	done
}
is_on_drbd() { local source; source=$(findmnt -nvo SOURCE -T "$1" 2>/dev/null) && lsblk -snlo NAME "$source" 2>/dev/null | grep -q '^drbd'; } # PATH
