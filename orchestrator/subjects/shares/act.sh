# Makes the folders of the shares, and tells a running smbd what has changed.
# Needs: node/lease.sh subjects/samba/act.sh subjects/shares/folders.sh subjects/shares/group.sh

# VERSION GROUP GID SMB_CONF MOUNTS-FOR-MODULES [NAME MOUNT PATH writable|make|private|leave]...: VERSION stands for Samba's settings, so that the call changes with them.
# A folder that cannot be made holds back neither the others nor a withdrawn right.
# The functions below read $shares_gid and $shares_now.
apply_shares() {
	local shares_gid="$3" shares_code=0 shares_now="${admin_lines:-}" below made
	make_shares_group "$2" "$3" || shares_code=1
	# shellcheck disable=SC2086 # several words
	[ -z "$5" ] || include_shares "$4" $5 || shares_code=1
	shift 5
	made=$(made_share_folders "$@")
	while [ $# -ge 4 ]; do
		[ "$4" = leave ] || is_listed "2770 $2/$3" "$made" || (make_share_folder "$2" "$3" "$4") || { printf 'so the share %s is not ready\n' "$1"; shares_code=1; }
		if [ "$4" = private ]; then below=/%u; else below=''; fi
		shares_now="$shares_now
$1|$2/$3$below
"
		shift 4
	done
	reload_shares && return $shares_code
}

# LINES FUNCTION ARGUMENT...: into $admin_lines, a line NAME|admin ENTRY for each administrator. One who is connected stays root, so a share is closed if it loses such a line.
with_admins() { local admin_lines="$1"; shift; "$@"; }

# Looks at all folders at once, because five processes for each of fifty shares take seconds. A deeper path may have a link on its way.
made_share_folders() { # [NAME MOUNT PATH HOW]...
	local left="$(($# / 4))"
	while [ "$left" -gt 0 ]; do
		case $3 in '' | */*) ;; *) set -- "$@" "$2/$3" ;; esac
		shift 4
		left=$((left - 1))
	done
	[ $# -lt 2 ] || stat -c '%a %n' -- "$@" 2>/dev/null
}
is_listed() { # LINE LINES
	case "
$2
" in *"
$1
"*) ;; *) return 1 ;; esac
}

make_share_folder() { # MOUNT PATH writable|make|private
	local mode
	enter_folder "$1" "$2" || return
	if ! is_unused_folder; then
		[ "$3" = writable ] && is_for_root_alone || return 0
		printf 'only root may write in %s (to open it, see: orchestrate explain shares), ' "$PWD"
		return 1
	fi
	if [ -n "$2" ]; then mode=2770; else mode=2771; fi # others have to pass through the top of a mount
	chgrp "$shares_gid" . && chmod "$mode" . && sync .
}

is_for_root_alone() { # the current folder and all in it, as far as that can be told in a moment
	local entry
	case $(stat -c %u:%g:%a .) in 0:*[0145][0145]) ;; *) return 1 ;; esac
	entry=$(timeout -k 1 2 find . \( -name .orchestrate -o -name .ctdb \) -prune -o ! -type l \( ! -uid 0 -o -perm /022 \) -print -quit) && [ -z "$entry" ]
}

reload_shares() { # a client keeps its connection, unless its share is gone, lies elsewhere, or gives it other rights
	local served
	smbcontrol smbd reload-config || return
	[ ! -r $SERVED_SHARES_FILE ] || while IFS= read -r served; do
		[ -z "$served" ] || is_listed "$served" "$shares_now" || smbcontrol -- smbd close-share "${served%%|*}" </dev/null || return
	done <$SERVED_SHARES_FILE
	smbcontrol smbd close-denied-share '*' && mkdir -p "$RUN" && printf '%s' "$shares_now" >$SERVED_SHARES_FILE
}
