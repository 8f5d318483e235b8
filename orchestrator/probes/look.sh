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
	look_firewall
}

look_firewall() { # each line: which firewall has rules at all, then its rules. No table loaded: nothing filters
	say firewall
	if unit_runs firewalld; then printf 'active firewalld\n'; ip -4 route show 2>&1; fi # the routes: each interface has its zone
	tables=''
	[ -r /proc/net/ip_tables_names ] && read -r tables </proc/net/ip_tables_names # a file in /proc has no size
	if [ -n "$tables" ] && have iptables-legacy; then
		printf 'active iptables-legacy\n'; iptables-legacy -w 5 -S 2>&1
	elif [ -n "$tables" ] && have iptables; then
		printf 'active iptables\n'; iptables -S 2>&1
	fi
	if have nft; then
		if nf_tables_there; then printf 'active nft\n'; nft list ruleset 2>&1; fi
	elif [ -z "$tables" ] && have iptables && nf_tables_there; then # its rules are in nftables: no table of its own
		printf 'active iptables\n'; iptables -S 2>&1
	fi
}

nf_tables_there() { # to ask `nft` would load it; a kernel that has it built in lists no such module
	[ ! -d /sys/module/nf_tables ] || return 0
	read -r release </proc/sys/kernel/osrelease
	grep -qs '/nf_tables\.ko' "/lib/modules/$release/modules.builtin"
}

look_claims() {
	say claims
	for claim in /var/lib/orchestrate/claims/*; do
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
	for record in /var/lib/orchestrate/recovery/*; do
		case $record in *.new) continue ;; esac
		[ -e "$record" ] && { printf '%s ' "${record##*/}"; first "$record" || printf 'unread\n'; } # it is there: that must not be lost
	done
	say lease
	[ -r /var/lib/orchestrate/lease ] && first /var/lib/orchestrate/lease
	say maintenance
	if [ -r /var/lib/orchestrate/maintenance ]; then first /var/lib/orchestrate/maintenance
	elif [ -e /var/lib/orchestrate/taken-down ]; then printf 'down\n'; fi
}

to_other() { # NAME[/VOLUME]: into $to the same for drbdadm, about the connection to the other node with a disk
	case $1 in */*) to=${1%/*}${other:-}/${1#*/} ;; *) to=$1${other:-} ;; esac
}

gi_of_kernel() { # NAME MINOR
	to_other "$1"
	case $generation$old in 9*) $adm get-gi "$to" ;; *yes) $setup "$2" get-gi ;; *) $setup get-gi "$2" ;; esac
}

look_resource() { # NAME[/VOLUME] MINOR DISK PORT ZEROS
	if [ "${1%/*}" != "${resource:-}" ]; then # what its volumes share is read once
		resource=${1%/*} events='' shown=no settings=''
		peer_of "$resource"
		say resource "$resource"
		if [ -r "/etc/drbd.d/$resource.res" ]; then say file "$resource"; copy "/etc/drbd.d/$resource.res"; fi
	fi
	known=no attached=no linked=no gi=''
	if [ -r /proc/drbd ]; then if [ $generation = 8 ]; then resource_84 "$2" "$1"; else resource_9 "$1"; fi; fi
	if [ "$known$shown" = yesno ]; then
		shown=yes
		say show "$resource"
		if [ $old = yes ]; then settings=$($setup "$2" show 2>&1); else settings=$($setup show --show-defaults "$resource" 2>&1); fi
		printf '%s\n' "$settings"
	fi
	case $linked${settings:-}${brief:-} in # it may have forgotten what differs: its log still tells
	yes*on-no-quorum*yes) ;;
	yes*on-no-quorum*)
		say marks "$1"
		dmesg | grep -E "drbd $resource/.*drbd$2 .*(bits:|uuid_compare|Online verify done)" | tail -n 240 ;;
	esac
	say disk "$1"
	if [ $attached = yes ]; then
		gi=$(gi_of_kernel "$1" "$2" 2>&1)
		printf 'gi %s\n' "$gi"
	fi
	kept_as "$1"
	look_disk "$3" "$2" "$5" $attached "$kept"
	case $attached$5$gi in yes[01]000000000000000[45]*) look_contents "$disk" 0 "$sys" head ;; esac
	[ "$attached$5" = yes1 ] && zeros_below_metadata "$3" "$2"
	[ $known$linked != yesno ] || apart="${apart:-} $resource"
	if [ $known = yes ] && [ $linked = no ] && [ -z "${brief:-}" ]; then # brief: right after a step of ours, nothing new is in there
		say kernel "$1"
		dmesg | grep -E "drbd $resource([ /:]|\$)|drbd$2: " | tail -n 80
	fi
}

resource_84() { # MINOR NAME: known, attached, linked as /proc/drbd has them; the section was printed already
	while read -r minor state _ disks _; do
		[ "$minor" = "$1:" ] || continue
		[ $state$old != cs:Unconfiguredyes ] || continue # up to 8.3 a minor that was configured once is listed for ever
		known=yes
		case $disks in ""|ds:Diskless/*|ds:Failed/*) ;; *) attached=yes ;; esac
		case $state in cs:Unconfigured) ;; cs:StandAlone|cs:WF[CR]*|cs:Unconnected|cs:[TBNPD]*) ;; *) linked=yes ;; esac
		[ -r "/sys/class/block/drbd$1/size" ] && { say size "$2"; first "/sys/class/block/drbd$1/size"; }
	done </proc/drbd
}

resource_9() { # NAME[/VOLUME]
	if [ -z "$events" ]; then
		say events "$resource"
		events=$($setup events2 --now --statistics "$resource" 2>&1) || printf 'failed %s\n' $?
		printf '%s\n' "$events"
		case ${brief:-no}$events in no*" replication:Sync"*)
			say progress "$resource"
			$setup status --json "$resource" 2>&1 | grep -E '"(volume|rs-dt1-ms)"' ;;
		esac
	fi
	case $events in *"exists resource"*) known=yes ;; esac
	seen=$events
	of_volume "$1"
	case $seen in
	*" disk:Diskless"*|*" disk:Failed"*|*" disk:Detaching"*) ;; # ours, not a peer-disk
	*"exists device"*) attached=yes ;;
	esac
	case $events in
	*" connection:"[!C]*|*" connection:Connecting"*) ;; # to any peer: its kernel log may say why
	*" connection:Connected"*) linked=yes ;;
	esac
}

of_volume() { # NAME[/VOLUME]: leaves of the events in $seen those that are about this volume, and about what all of them share
	case $1 in */*) ;; *) return 0 ;; esac
	all=$seen seen=''
	while read -r event; do
		case $event in *" volume:${1#*/} "*) ;; *" volume:"*) continue ;; esac
		seen="$seen$event
"
	done <<-END
	$all
	END
}

kept_as() { # NAME[/VOLUME]: into $kept how our own files and volumes are called that are about it
	case $1 in */*) kept=${1%/*}+${1#*/} ;; *) kept=$1 ;; esac
}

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

glance() { # NAME...: just the counters, for a resync that is being watched
	which_generation
	if [ $generation = 8 ]; then say proc-drbd; copy /proc/drbd; else
		for name; do say events "$name"; $setup events2 --now --statistics "$name" 2>&1; done
	fi
	read -r uptime _ </proc/uptime
	say end "$uptime"
}

above() { :; } # what stands on DRBD: written anew by the caller where there is a stack, for it knows what is wanted

look() {
	which_generation
	look_node
	look_claims
	look_managers
	look_kept
	look_grown
	look_watcher
	look_definitions "$@"
	resource=''
	while [ $# -ge 5 ]; do look_resource "$1" "$2" "$3" "$4" "$5"; shift 5; done
	above
	read -r uptime _ </proc/uptime
	say end "$uptime"
}
