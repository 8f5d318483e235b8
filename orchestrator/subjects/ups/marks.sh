# A stop for the UPS leaves the mark of `down`, with the words "ups BOOT_ID UPTIME". So `up` ends it, too.
# Needs: node/lease.sh
show_power_stop() { # prints its age in seconds, or "-" after a boot. It starts no process
	local word booted since boot uptime
	[ -r $TAKEN_DOWN_FILE ] && read -r word booted since <$TAKEN_DOWN_FILE && [ "$word" = ups ] || return 0
	read -r boot </proc/sys/kernel/random/boot_id && read -r uptime _ </proc/uptime || return
	if [ "$boot" = "$booted" ]; then printf '%s\n' $((${uptime%.*} - since)); else printf '%s\n' -; fi
}

hold_node() { # a mark that a person has left stays as it is
	local boot uptime
	[ ! -e $TAKEN_DOWN_FILE ] || return 0
	read -r boot </proc/sys/kernel/random/boot_id && read -r uptime _ </proc/uptime && mkdir -p "${TAKEN_DOWN_FILE%/*}" &&
		printf 'ups %s %s\n' "$boot" "${uptime%.*}" >$TAKEN_DOWN_FILE.ups && sync $TAKEN_DOWN_FILE.ups &&
		mv $TAKEN_DOWN_FILE.ups $TAKEN_DOWN_FILE && sync "${TAKEN_DOWN_FILE%/*}"
}

release_node() {
	[ -z "$(show_power_stop)" ] || { rm -f $TAKEN_DOWN_FILE && sync "${TAKEN_DOWN_FILE%/*}"; }
}
