# Writes and removes the settings that keep automatic updates away from the pair's daemons.

# apt does not start with half a file. Both programs silently skip a name that ends with a tilde.
put_settings() { # PATH TEXT
	printf '%s' "$2" | cmp -s - "$1" || { printf '%s' "$2" >"$1~" && sync "$1~" && mv "$1~" "$1"; }
}

hold_back_updates() { # APT-TEXT NEEDRESTART-TEXT: also if the two programs are installed only later
	[ -d "${APT_SETTINGS%/*}" ] || return 0
	umask 022
	[ -e $WAITING_UPDATES_FILE ] || { mkdir -p "$STATE" && true >$WAITING_UPDATES_FILE; } || return # a look shows it
	mkdir -p "${NEEDRESTART_SETTINGS%/*}" && put_settings "$NEEDRESTART_SETTINGS" "$2" && put_settings "$APT_SETTINGS" "$1"
}

release_updates() { rm -f "$APT_SETTINGS" "$NEEDRESTART_SETTINGS" && rm -f $WAITING_UPDATES_FILE; }
