# A unit of ours whose program and settings are in a folder. The lines above set $unit, $unit_path and $folder.
# The unit's text has a digest of these files, and is written last.
# Needs: node/lease.sh
has_unit() { # TEXT: with its files, and the link that starts it at boot
	[ -d "$folder" ] && [ -L "${unit_path%/*}/multi-user.target.wants/${unit_path##*/}" ] && printf '%s' "$1" | cmp -s - "$unit_path"
}

replace_unit() { # TEXT [PATH CONTENT]...: everybody may read the files
	local text="$1"
	shift
	umask 022
	rm -f "$unit_path" && rm -rf "$folder" || return
	while [ $# -ge 2 ]; do
		set -- "$folder/$1" "$@"
		{ [ -d "${1%/*}" ] || mkdir -p "${1%/*}"; } && printf '%s' "$3" >"$1" || return
		shift 3
	done
	printf '%s' "$text" >"$unit_path.new" && sync -f "$folder" && mv "$unit_path.new" "$unit_path" || return
	systemctl -q enable "$unit" && sync -f "$unit_path" && systemctl restart "$unit"
}

remove_own_unit() {
	[ ! -e "$unit_path" ] || systemctl -q disable --now "$unit" || return
	rm -f "$unit_path" && rm -rf "$folder"
}
