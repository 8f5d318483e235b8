# Installs and looks at the unit that runs on_node.sh. The lines above set $unit, $unit_path and $PROGRAM_PATH.
# Needs: node/lease.sh
install_cache_limit() { # UNIT-TEXT PROGRAM-TEXT: the unit's text has the checksum of the program, and is written last
	umask 022
	mkdir -p "${PROGRAM_PATH%/*}" && printf '%s' "$2" >"$PROGRAM_PATH" && printf '%s' "$1" >"$unit_path.new" || return
	sync -f "$PROGRAM_PATH" && mv "$unit_path.new" "$unit_path" || return
	systemctl -q enable "$unit" && sync -f "$unit_path" && systemctl restart "$unit"
}

look_cache_limit() { # UNIT-TEXT: prints the kernel's release, and a second line if something is wrong with the unit
	local release
	read -r release </proc/sys/kernel/osrelease && printf '%s\n' "$release"
	[ -d /run/systemd/system ] || return 0
	if [ -s "$PROGRAM_PATH" ] && [ -e "${unit_path%/*}/multi-user.target.wants/$unit" ] && printf '%s' "$1" | cmp -s - "$unit_path"; then
		systemctl -q is-active "$unit" || echo stopped
	else
		echo older
	fi
}
