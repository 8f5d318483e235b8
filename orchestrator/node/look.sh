# One look at a node: everything `states` wants to know, in one shell, with as few forks as possible (a fork costs
# 20-200 ms on a small node). Prints sections, "==NAME ARGS" and then raw text; the parsing is done by the orchestrator.
# Reads only. Arguments: for each volume of a resource NAME[/VOLUME] MINOR DISK PORT ZEROS; its number is there if it has several.
# ZEROS=1 asks to read a whole blank disk, 0 to sample it, - not to read it (that was done before, and creating metadata does it again).
export DRBD_DONT_WARN_ON_VERSION_MISMATCH=1 # or drbdadm 9 begins each of its errors on DRBD 8.4 with a harmless notice about versions
say() { printf '\n==%s\n' "$*"; }
copy() { while IFS= read -r line || [ -n "$line" ]; do printf '%s\n' "$line"; done <"$1"; }
first() { read -r line <"$1" && printf '%s\n' "$line"; }
have() { command -v "$1" >/dev/null 2>&1; }

look_node() {
	read -r uptime _ </proc/uptime
	say node
	printf 'uptime %s\n' "$uptime"
	printf 'boot_id '; first /proc/sys/kernel/random/boot_id
	printf 'hostname '; first /proc/sys/kernel/hostname
	[ ! -e /proc/1/environ ] || [ -r /proc/1/environ ] || printf 'user %s\n' "$(id -un)" # root alone may read that
	[ "${wants_9:-no}$generation" != yes8 ] || printf 'next_version %s\n' "$(modinfo -F version drbd 2>/dev/null)"
	say os # whose names packages and units have here (os-release(5))
	[ ! -r /etc/os-release ] || while read -r line; do
		case $line in ID=* | ID_LIKE=* | VERSION_ID=*) printf '%s\n' "$line" ;; esac
	done </etc/os-release
	have "$adm" || printf 'missing drbdadm\n'
	say proc-drbd
	if [ -r /proc/drbd ]; then copy /proc/drbd; else printf 'absent %s\n' "$version"; fi
	say devices
	printf '%s\n' /sys/class/block/drbd*
	say boot
	for unit in /etc/systemd/system/*.wants/drbd* /etc/systemd/system/*.requires/drbd* /etc/rc[2-5].d/S[0-9]*drbd $more_units; do
		[ -e "$unit" ] || [ -L "$unit" ] || continue
		[ -L /etc/systemd/system/drbd.service ] && [ "${unit##*/}" = drbd.service ] && continue # masked
		case $unit in */drbd-reactor*) continue ;; esac # it configures no resource; look_managers.sh asks what it has
		case $unit in # systemd ignores an init script that has a unit of the same name
		/etc/rc*) [ -d /run/systemd/system ] && [ -e /lib/systemd/system/drbd.service ] && continue ;;
		esac
		printf '%s\n' "$unit"
	done
	[ ! -e $WAITING_UPDATES_FILE ] || { say updates; copy $WAITING_UPDATES_FILE; }
	look_firewall
}

look_claims() {
	say claims
	for claim in "$CLAIMS_DIR"/*; do
		[ -r "$claim/intent" ] || continue
		printf 'claim %s ' "${claim##*/}"; first "$claim/intent" # STEP RESOURCE BOOT_ID PID
		if [ -r "$claim/outcome" ]; then printf 'outcome '; first "$claim/outcome"; else
			read -r _ _ boot pid start <"$claim/intent"
			read -r now </proc/sys/kernel/random/boot_id
			[ "$boot" = "$now" ] && read -r stat <"/proc/$pid/stat" || continue
			case " ${stat##*) } " in *" $start "*) printf 'running\n' ;; esac # not another process of that number
		fi
	done
	say recovery
	for record in "$RECOVERY_DIR"/*; do
		case $record in *.new) continue ;; esac
		[ -e "$record" ] && { printf '%s ' "${record##*/}"; first "$record" || printf 'unread\n'; } # it is there: that must not be lost
	done
	say lease
	[ -r $LEASE_FILE ] && first $LEASE_FILE
	say maintenance
	if [ -r $MAINTENANCE_FILE ]; then first $MAINTENANCE_FILE
	elif [ -e $TAKEN_DOWN_FILE ]; then printf 'down\n'; fi
}

above() { :; } # what stands on DRBD: written anew by the caller where there is a stack, for it knows what is wanted

look() {
	which_generation
	look_node
	look_claims
	look_jobs
	look_managers
	look_kept
	look_grown
	look_watcher
	look_installation
	look_definitions "$@"
	resource=''
	while [ $# -ge 5 ]; do look_resource "$1" "$2" "$3" "$4" "$5"; shift 5; done
	look_tickets
	above
	read -r uptime _ </proc/uptime
	say end "$uptime"
}
