# The folders of shares and exports.

# MOUNT PATH, in a shell of its own. It walks down folder by folder, so that no link can lead it elsewhere, also none that a client makes meanwhile.
enter_folder() {
	local rest next name
	cd -P "$1" || return
	rest=${2:+$2/}
	umask 022
	while [ -n "$rest" ]; do
		next=$PWD/${rest%%/*} name=./${rest%%/*} rest=${rest#*/}
		[ -e "$name" ] || [ -L "$name" ] || mkdir -p "$name" || return
		[ ! -L "$name" ] || { printf '%s is a symbolic link, and "path" has to name the folder itself, ' "$next"; return 1; }
		[ -d "$name" ] && cd -P "$next" && [ "$PWD" = "$next" ] || { printf '%s is no folder, ' "$next"; return 1; }
	done
}

is_unused_folder() { # the current one is empty, and as root's mkdir or mkfs has left it
	local entry
	case $(stat -c %u:%g:%a .) in 0:0:755 | "0:${shares_gid:-0}:755" | 0:*:2755) ;; *) return 1 ;; esac
	for entry in * .[!.]* ..?*; do
		case $entry in lost+found | .orchestrate | .ctdb) ;; *) [ ! -e "$entry" ] && [ ! -L "$entry" ] || return ;; esac
	done
}
