# An online verify that is being watched.
# Needs: drbd/look_generation.sh node/look.sh
verify_now() { # NAME: how far it is
	which_generation
	say verify
	if [ $generation = 8 ]; then copy /proc/drbd; else $setup status "$1" 2>&1; fi
	read -r uptime _ </proc/uptime
	say end "$uptime"
}

verify_log() { # NAME MINOR...: what the kernel said of this resource
	say kernel "$1"
	lines="drbd $1([ /:]|\$)"
	shift
	for minor; do lines="$lines|drbd$minor: "; done
	dmesg | grep -E "$lines"
	read -r uptime _ </proc/uptime
	say end "$uptime"
}

read_first_block() { # MINOR...: past the page cache, so that DRBD gets a request. Only DRBD 9 needs one
	[ $generation = 9 ] || return 0
	for minor; do dd if="/dev/drbd$minor" of=/dev/null bs=4096 count=1 iflag=direct || return; done
}
