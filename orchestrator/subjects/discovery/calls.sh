# Installs, removes and looks at the unit that announces the pair. The lines above set $run_folder and $replaced.
# $replaced: the units of the daemons' packages. They would announce the node itself, and that of wsdd2 would start smbd on a standby.
# Needs: node/own_unit.sh
install_announcer() { mask_replaced_units && replace_unit "$@"; } # UNIT-TEXT [PATH CONTENT]...

# shellcheck disable=SC2086 # several words
mask_replaced_units() {
	local one
	for one in $replaced; do [ ! -e "/lib/systemd/system/$one" ] || systemctl -q --no-reload disable --now "$one" || return; done
	systemctl -q --no-reload mask $replaced
}

# shellcheck disable=SC2086 # several words
remove_announcer() { systemctl -q unmask $replaced && remove_own_unit; }

find_announcer() { [ ! -e "$folder" ] || printf 'unwanted\n'; }
find_announcer_of() { # MOUNT...: another cluster.toml may describe the shares of these nodes
	local line mount
	[ -e "$unit_path" ] || return 0
	line=$(grep '^ExecStart=' "$unit_path")
	for mount; do
		case "$line " in *" $mount "*) find_announcer; return ;; esac
	done
}

look_announcer() { # UNIT-TEXT: prints what is wrong
	[ -d /run/systemd/system ] || { printf 'this node has no systemd\n'; return; }
	has_unit "$1" || { printf 'older\n'; return; }
	systemctl -q is-active "$unit" || printf 'stopped\n'
	missing_programs
	[ ! -s "$run_folder/trouble" ] || cat "$run_folder/trouble"
}
missing_programs() {
	local one
	for one in python3 avahi-daemon wsdd2; do command -v "$one" >/dev/null || printf '%s is not installed\n' "$one"; done
}
