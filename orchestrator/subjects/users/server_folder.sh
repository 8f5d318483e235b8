# The server's own folder at the top of a mount. Whoever may write to that top can replace the folder, and root would apply its files.

# FOLDER, in a shell of its own. The shell stays in the folder that was checked, even if it is renamed afterwards.
# Prints the first path there that is a link, or that another user owns or may write to.
enter_server_folder() {
	local top untrusted
	top=$(cd -P "${1%/*}" && pwd) || return
	[ ! -L "$1" ] && cd -P "$1" && [ "$PWD" = "$top/${1##*/}" ] || { printf '%s\n' "$1"; return 1; }
	untrusted=$(stat -c %u:%A:%n . domain users users/accounts samba samba/private samba/private/*.tdb 2>/dev/null |
		sed -n '/^0:[d-]....-..-.:/!{s/^[^:]*:[^:]*://p;q;}')
	[ -z "$untrusted" ] || { printf '%s\n' "$1/$untrusted" | sed 's|/[.]$||'; return 1; }
}

require_server_folder() { # FOLDER, as enter_server_folder
	enter_server_folder "$1" >/dev/null && return
	printf 'other users than root can change %s. To read what to do: orchestrate explain security\n' "$(enter_server_folder "$1")"
	return 1
}
read_server_file() { require_server_folder "${1%/*}" && cat "${1##*/}"; } # FILE at the top of that folder, in a shell of its own
