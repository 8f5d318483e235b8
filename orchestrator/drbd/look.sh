# What the kernel says of each resource. In the same shell as node/look.sh.
# Needs: drbd/look_definition.sh drbd/look_disk.sh drbd/look_generation.sh drbd/look_room.sh node/look.sh
to_other() { # NAME[/VOLUME]: into $to the same for drbdadm, about the connection to the other node with a disk
	case $1 in */*) to=${1%/*}${other:-}/${1#*/} ;; *) to=$1${other:-} ;; esac
}

gi_of_kernel() { # NAME MINOR
	to_other "$1"
	case $generation$old in 9*) $adm get-gi "$to" ;; *yes) $setup "$2" get-gi ;; *) $setup get-gi "$2" ;; esac
}

gi_for_each_peer() { # NAME[/VOLUME]: in the order of their numbers. drbdadm would take that of its file
	case $1 in */*) volume=${1#*/} ;; *) volume=0 ;; esac
	for copy in $copies; do [ "${copy%%:*}" != "$resource" ] || $setup get-gi "$resource" "${copy##*=}" "$volume"; done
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
		if [ -z "${copies:-}" ]; then gi=$(gi_of_kernel "$1" "$2" 2>&1); else gi=$(gi_for_each_peer "$1" 2>&1); fi
		printf 'gi %s\n' "$gi"
	fi
	kept_as "$1"
	look_disk "$3" "$2" "$5" $attached "$kept"
	case $attached$5$gi in yes[01]000000000000000[45]*) look_contents "$disk" 0 "$sys" head ;; esac
	[ "$attached$5" = yes1 ] && zeros_below_metadata "$3" "$2"
	look_blocks "$2"
	look_room "$1" "$2" "$3"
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
			$setup status --json "$resource" 2>&1 | grep -E '"(volume|rs-dt0-ms|rs-db0-sectors|rs-dt1-ms)"' ;;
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

glance() { # NAME...: just the counters, for a resync that is being watched
	which_generation
	if [ $generation = 8 ]; then say proc-drbd; copy /proc/drbd; else
		for name; do say events "$name"; $setup events2 --now --statistics "$name" 2>&1; done
	fi
	read -r uptime _ </proc/uptime
	say end "$uptime"
}
