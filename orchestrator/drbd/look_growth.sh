# Why blocks are marked on a pair that is connected: DRBD 8.4 marks the new part of a device that has grown. Reads only.
# Needs: node/look.sh
look_grown() {
	[ "$generation$old" = 8no ] && [ -r /proc/drbd ] || return 0
	resting=no marked=no
	while read -r first_word second_word rest; do
		case $first_word in
		[0-9]*:) if [ "$second_word" = cs:Connected ]; then resting=yes; else resting=no; fi ;;
		ns:*) case $resting$rest in yes*oos:[1-9]*) marked=yes ;; esac ;;
		esac
	done </proc/drbd
	[ $marked = yes ] || return 0
	say grown
	dmesg | grep -E 'drbd[0-9]+: (drbd_bm_resize called|No resync, but|Resync done|Online verify|attached to UUIDs)' | tail -n 200
}
