# Which DRBD a node has. It needs no other script.
which_generation() { # and the tools that speak it: for an 8.4 kernel, drbd-utils 9 only passes on to these
	generation=8 old=no setup=drbdsetup adm=drbdadm
	if [ -r /proc/drbd ]; then read -r _ version _ </proc/drbd; else version=$(modinfo -F version drbd 2>&1) || version=none; fi
	case $version in 9*) generation=9 ;; 8.[0-3].*) old=yes; old_userland ;; esac # old: 8.3, whose tools take other words
	if [ $generation = 8 ] && [ -x /lib/drbd/drbdsetup-84 ]; then setup=/lib/drbd/drbdsetup-84 adm=/lib/drbd/drbdadm-84; fi
}

old_userland() { # coreutils before 8.24: `sync FILE` writes out everything there is, and hangs on frozen IO; before 8.5: no `timeout -k`
	sync() { for path; do [ -d "$path" ] || dd if=/dev/null of="$path" conv=notrunc,fsync 2>/dev/null || return; done; }
	timeout -k 1 1 true 2>/dev/null || timeout() { shift 2; /usr/bin/timeout "$@"; }
}
