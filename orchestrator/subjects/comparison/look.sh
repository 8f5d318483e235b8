# What clients would notice of this node. Reads only. $replicated has the replicated mounts, one in each line.
# This is no part of the usual look, because it reads the mounted file system.
# Needs: node/look.sh
look_accounts() {
	say passwd; cut -d : -f 1,3,4 /etc/passwd # the second field can hold a hash
	say group; cut -d : -f 1,3,4 /etc/group
}

look_unit_users() { # UNIT...
	shown=$(timeout -k 1 10 systemctl show -p Id,LoadState,User,Group,SupplementaryGroups -- "$@" 2>&1) ||
		{ say unread systemctl; printf '%s\n' "$shown"; return; }
	say units; printf '%s\n' "$shown"
	say passwd of units; printf '%s\n' "$shown" | sed -n 's/^User=//p' | look_up_names passwd
	say group of units; printf '%s\n' "$shown" | sed -n 's/^Group=//p' | look_up_names group
}
look_up_names() { grep . | timeout -k 1 5 xargs -r -d '\n' getent -- "$1" | cut -d : -f 1,3,4; } # DATABASE: also asks a directory

look_owners() { # MOUNT: a sample from its top, where the folders of users and programs are
	say owners
	for depth in 1 3; do timeout -k 1 5 find -H "$1" -xdev -maxdepth "$depth" -printf '%U %G\n' 2>/dev/null | head -n 5000; done | sort -u
}

look_place() { # PART PATH...: the first one that is replicated, or else the first one. Succeeds if one is replicated
	say place "$1"; shift
	for path; do
		real=$(readlink -m -- "$path")
		! is_replicated "$real" || { printf 'replicated %s\n' "$real"; return 0; }
	done
	printf 'own %s\n' "$(readlink -m -- "$1")"
	return 1
}
is_replicated() { # REAL-PATH: below a replicated mount, or bound from one
	[ -n "$(printf '%s\n' "$replicated" | while IFS= read -r mount; do
		[ -n "$mount" ] || continue
		case $1/ in "$mount"/*) printf yes ;; esac
		[ "$mount" != "${mounted:-}" ] || [ "$(stat -c %d -- "$1" 2>/dev/null)" != "$(stat -L -c %d -- "$mount")" ] || printf yes
	done)" ]
}
# PART: which of the folders on stdin are replicated, behind links and bind mounts. One of them may be on a mount that hangs.
# shellcheck disable=SC2016 # the script is for another shell
look_replicated_folders() {
	local path real
	say replicated-folders "$1"
	timeout -k 1 3 sh -c 'while IFS= read -r path; do printf "%s\n" "$path" "$(readlink -m -- "$path")"; done' |
		while IFS= read -r path && IFS= read -r real; do ! is_replicated "$real" || printf '%s\n' "$path"; done
}

look_exports() {
	look_place exports /etc/exports /etc/exports.d /etc/exports.d/*.exports
	say exports
	for file in /etc/exports /etc/exports.d/*.exports; do
		case $file in */orchestrate*.exports) ;; *) [ ! -r "$file" ] || copy "$file" ;; esac
	done
	sed -nE 's,^\s*("(/[^"]*)"|(/\S*)).*,\2\3,p' /etc/exports /etc/exports.d/*.exports 2>/dev/null | look_replicated_folders exports
}

look_samba_setup() { # SMB_CONF
	have testparm || return 0 # the layer `packages` names that
	conf=$1
	all_settings=$(timeout -k 1 10 testparm -sv --section-name=global "$conf" 2>/dev/null)
	private=$(samba_setting 'private dir') state_folder=$(samba_setting 'state directory')
	look_settings_place; settings_are_own=$?
	shown=$(timeout -k 1 10 testparm -s "$conf" 2>/dev/null) # it fails for a missing folder, but prints all
	case $shown in
	*'[global]'*) say samba; printf '%s\n[global]\n\tnetbios name = %s\n' "$shown" "$(samba_setting 'netbios name')" ;;
	*) [ "$settings_are_own" = 0 ] || { say unread testparm; timeout -k 1 10 testparm -s "$conf" 2>&1; }; all_settings='' ;;
	esac
	printf '%s\n' "$shown" | sed -nE 's,^\s*path = "*(/.*[^"])"*$,\1,p' | look_replicated_folders shares
}

look_owners_samba_setup() ( # SMB_CONF, without our files: they give the node that serves some settings of its own
	plain=$(mktemp /run/orchestrate.XXXXXX) || exit
	trap 'rm -f "$plain"' EXIT
	grep -sv 'include *= */etc/samba/orchestrate[.]' "$1" >"$plain"
	look_samba_setup "$plain"
)

look_samba_state() { # after look_samba_setup
	[ -n "${all_settings:-}" ] || return 0
	look_place state "$state_folder"
	look_place secrets "$private/secrets.tdb"
	backend=$(samba_setting 'passdb backend')
	case $backend in
	tdbsam) look_logins "$private/passdb.tdb" ;;
	smbpasswd) look_logins "$(samba_setting 'smb passwd file')" ;;
	tdbsam:* | smbpasswd:*) look_logins "${backend#*:}" ;;
	esac
}
samba_setting() { printf '%s\n' "$all_settings" | sed -n "s/^	$1 = //p"; } # NAME

look_settings_place() {
	sed -nE 's/^\s*(include|config file|config backend)\s*=\s*(.*\S)\s*$/\2/Ip' "$conf" 2>/dev/null | {
		set -- "$conf"
		while IFS= read -r file; do
			[ "$file" != registry ] || file=$state_folder/registry.tdb
			set -- "$@" "$file"
		done
		look_place settings "$@"
	}
}

# FILE: a password's hash is as good as the password, so it stays on this node, and out of all arguments. In its place go 24 bits
# of a digest with a salt. The salt comes on stdin, and is new for each comparison.
look_logins() {
	look_place passwords "$1"
	if [ "$(samba_setting clustering)" = Yes ]; then
		timeout -k 1 5 ctdb pnn >/dev/null 2>&1 || return 0 # ctdb has the one list of both nodes
	elif [ ! -e "$1" ]; then # pdbedit would make it
		say logins
		return
	fi
	hashes=$(timeout -k 1 10 pdbedit -s "$conf" -Lw 2>/dev/null) && details=$(timeout -k 1 10 pdbedit -s "$conf" -Lv 2>/dev/null) ||
		{ say unread pdbedit; printf 'it cannot list the users in %s\n' "$1"; return; }
	read -r salt
	say logins
	printf '%s\n' "$hashes" | while IFS=: read -r name _ _ hash flags _; do
		case $flags in '['*) printf '%s:%s:%.6s\n' "$name" "$flags" "$(printf '%s' "$salt:$name:$hash" | sha256sum)" ;; esac
	done
	say sids; printf '%s\n' "$details" | grep -E '^(Unix username|User SID):'
	say passwd of logins; printf '%s\n' "$details" | sed -n 's/^Unix username: *//p' | look_up_names passwd
}
