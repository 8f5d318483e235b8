# Installs, looks at and withdraws the program that DRBD's kernel module starts in the place of drbdadm.
# Needs: node/lease.sh
HELPER_IN_USE=/sys/module/drbd/parameters/usermode_helper

look_drbd_helper() { # PROGRAM-TEXT: prints a line if it has to be installed. A helper that the owner has set stays
	local helper
	[ -r $HELPER_IN_USE ] && read -r helper <$HELPER_IN_USE || return 0
	case $helper in
	/sbin/drbdadm) echo missing ;;
	"$DRBD_HELPER") { [ -x "$helper" ] && [ -s "$DRBD_OPTIONS" ] && printf '%s' "$1" | cmp -s - "$helper"; } || echo older ;;
	esac
}

install_drbd_helper() { # PROGRAM-TEXT: it is on the disk before anything names it
	umask 022
	mkdir -p "${DRBD_HELPER%/*}" "${DRBD_OPTIONS%/*}" && printf '%s' "$1" >"$DRBD_HELPER.new" && chmod 755 "$DRBD_HELPER.new" || return
	sync "$DRBD_HELPER.new" && "$DRBD_HELPER.new" sh-nop && mv "$DRBD_HELPER.new" "$DRBD_HELPER" && sync "${DRBD_HELPER%/*}" || return
	echo "options drbd usermode_helper=$DRBD_HELPER" >"$DRBD_OPTIONS" && sync "$DRBD_OPTIONS" && printf %s "$DRBD_HELPER" >$HELPER_IN_USE
}

withdraw_drbd_helper() { # before it is deleted
	rm -f "$DRBD_OPTIONS" || return
	! grep -qsxF "$DRBD_HELPER" $HELPER_IN_USE || printf /sbin/drbdadm >$HELPER_IN_USE
}
