# Writes and removes the settings that keep automatic updates away from the pair's daemons.
APT_FOLDER=/etc/apt/apt.conf.d NEEDRESTART_FOLDER=/etc/needrestart/conf.d
APT_SETTINGS=$APT_FOLDER/52orchestrate NEEDRESTART_SETTINGS=$NEEDRESTART_FOLDER/orchestrate.conf

# apt does not start with half a file. Both programs silently skip a name that ends with a tilde.
put_settings() { # PATH TEXT
	printf '%s' "$2" | cmp -s - "$1" || { printf '%s' "$2" >"$1~" && sync "$1~" && mv "$1~" "$1"; }
}

hold_back_updates() { # APT-TEXT NEEDRESTART-TEXT: also if the two programs are installed only later
	[ -d $APT_FOLDER ] || return 0
	umask 022
	[ -e "$STATE/waiting-updates" ] || { mkdir -p "$STATE" && true >"$STATE/waiting-updates"; } || return # a look shows it
	mkdir -p $NEEDRESTART_FOLDER && put_settings $NEEDRESTART_SETTINGS "$2" && put_settings $APT_SETTINGS "$1"
}

release_updates() { rm -f $APT_SETTINGS $NEEDRESTART_SETTINGS && rm -f "$STATE/waiting-updates"; }
