# Writes and removes the settings that keep automatic updates away from the pair's daemons.
# Needs: node/lease.sh

# apt does not start with half a file. Both programs silently skip a name that ends with a tilde.
put_settings() { # PATH TEXT
	has_settings "$1" "$2" || { printf '%s' "$2" >"$1~" && sync "$1~" && mv "$1~" "$1"; }
}

has_settings() { printf '%s' "$2" | cmp -s - "$1"; } # PATH TEXT

hold_back_updates() { # APT-TEXT NEEDRESTART-TEXT: also if the two programs are installed only later
	umask 022
	[ -e $WAITING_UPDATES_FILE ] || { mkdir -p "$STATE" && true >$WAITING_UPDATES_FILE; } || return # a look shows it
	mkdir -p "${NEEDRESTART_SETTINGS%/*}" && put_settings "$NEEDRESTART_SETTINGS" "$2" && put_settings "$APT_SETTINGS" "$1"
}

look_update_settings() { # APT-TEXT NEEDRESTART-TEXT: prints a word unless the node has them, or has no apt
	[ -d "${APT_SETTINGS%/*}" ] || return 0
	[ -e $WAITING_UPDATES_FILE ] && has_settings "$APT_SETTINGS" "$1" && has_settings "$NEEDRESTART_SETTINGS" "$2" || echo differs
}

release_updates() { rm -f "$APT_SETTINGS" "$NEEDRESTART_SETTINGS" && rm -f $WAITING_UPDATES_FILE $WAITING_SINCE_FILE $UPDATE_SETBACK_FILE; }

look_held_updates() {
	[ ! -r $UPDATE_SETBACK_FILE ] || { echo '==setback'; cat $UPDATE_SETBACK_FILE; echo; echo '==unfinished'; dpkg --audit; }
	[ -s $WAITING_UPDATES_FILE ] || return 0
	echo '==waiting'; cat $WAITING_UPDATES_FILE
	[ ! -r $WAITING_SINCE_FILE ] || { echo '==since'; cat $WAITING_SINCE_FILE; }
	! has_automatic_updates || echo '==automatic'
}

has_automatic_updates() { # as /usr/lib/apt/apt.systemd.daily decides it
	command -v unattended-upgrade >/dev/null || return
	case $(apt-config shell enabled APT::Periodic::Enable interval APT::Periodic::Unattended-Upgrade) in
	*"='0'"*) false ;;
	*interval=*) systemctl -q is-enabled apt-daily-upgrade.timer ;;
	*) false ;;
	esac
}

note_setback() { umask 022; put_settings $UPDATE_SETBACK_FILE "$1"; } # JSON
forget_setback() { rm -f $UPDATE_SETBACK_FILE; }
