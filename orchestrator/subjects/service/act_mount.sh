# A service's mount point: who else uses it, and how they are ended.
# Only /proc is read for that, and no file of the mount, which may be frozen.
# shellcheck disable=SC2086,SC2030,SC2031 # lists are to be split; a pipeline calls functions
# Needs: layers/act.sh layers/mount_point.sh subjects/service/look_mount.sh

# The loop devices go into $loops.
places_of() { # DEVICE, into $places: its mounts and all that is mounted below them, the last one first. Also mounts of loop devices in them
	local what where loop
	places='' loops=''
	while read -r what where _; do
		case $what in
		"$1") ;;
		/dev/loop*) is_loop_in_places "${what#/dev/}" || is_in_places "$where" || continue ;;
		*) is_in_places "$where" || continue ;;
		esac
		places="$where $places"
	done </proc/mounts
	for loop in /sys/block/loop*; do ! is_loop_in_places "${loop##*/}" || loops="$loops /dev/${loop##*/}"; done
}
is_in_places() { # PATH
	local top
	for top in $places; do case $1/ in "$top"/*) return 0 ;; esac; done
	return 1
}
is_loop_in_places() { local backing; [ -r "/sys/block/$1/loop/backing_file" ] && read -r backing <"/sys/block/$1/loop/backing_file" && is_in_places "$backing"; }

# DEVICE: "PID WORDS" for each process whose mount namespace keeps the device open when it is unmounted here. Units with PrivateTmp have
# a copy, too, but theirs is of the same peer group and place, so it goes with ours (mount_namespaces(7)).
# `keeps_copy` reads the mounts of this shell from $ours.
processes_with_copy() {
	find /proc/$$/ns/mnt /proc/[0-9]*/ns/mnt -printf '%l %p\n' 2>/dev/null | {
		read -r without _ && ours=$(copies_in "/proc/$$" "$1") || exit 0
		with=''
		while read -r space link; do
			case $without in *"$space"*) continue ;; esac
			case $with in *"$space"*) ;; *)
				if keeps_copy "${link%/ns/mnt}" "$1"; then with=$with$space; else without=$without$space; continue; fi ;;
			esac
			process=${link#/proc/}
			printf '%s a copy of the mount in a namespace of its own\n' "${process%%/*}"
		done
	}
}
copies_in() { # /proc/PID DEVICE: PLACE:PEER-GROUP: of each mount of the device there
	grep -sF " $2 " "$1/mountinfo" | while read -r _ _ _ _ where _ tags; do
		case $tags in *master:*) group=${tags#*master:} ;; shared:*) group=${tags#shared:} ;; *) group=private ;; esac
		printf '%s:%s:\n' "$where" "${group%% *}"
	done
}
keeps_copy() { # /proc/PID DEVICE
	local copy
	for copy in $(copies_in "$1" "$2"); do
		case $copy in *:private:) return 0 ;; esac
		case $ours in *"$copy"*) ;; *) return 0 ;; esac
	done
	return 1
}

# -- the veto ------------------------------------------------------------------------------------------------------------

# Remembers a yes in $nobody.
nobody_in() { # MOUNT UNIT...: nothing uses the file system that would outlast these units. Asked once a call, before anything is stopped
	local asked_about words
	case $1 in - | "${nobody:-}") return 0 ;; esac
	real_place "$1"
	mounted_at "$place" || return 0
	asked_about=$1
	shift
	words=$(strangers "$@")
	[ -z "$words" ] || words=$(strangers "$@") # a command that was just ending is no reason
	[ -z "$words" ] || { printf '%s is in use, so nothing was stopped: %s\n' "$asked_about" "${words#; }"; return 1; }
	nobody=$asked_about
}

# `is_stranger` and `is_related` read $own_units.
strangers() { # UNIT...: what uses $source, mounted on $place, and does not belong to these units
	local own_units related other
	own_units=$* related=''
	places_of "$source"
	{ processes_in $places; processes_with_copy "$source"; } | say_users is_stranger
	for other in $places; do
		[ "$other" = "$place" ] || is_related "$other" || is_related "$(systemd-escape -p --suffix=mount "$other")" || runs_guests ||
			printf '; %s is mounted from it or below it, and no unit of the service unmounts that' "$(unescaped "$other")"
	done
	for other in $loops; do is_related losetup || runs_guests || printf '; %s is a file in it' "$other"; done
}

is_stranger() { # PID: cgroup v1 (RHEL 8) has a line for each controller, and not all of them know the unit
	local group unit
	group=$(cat "/proc/$1/cgroup" 2>/dev/null) || return 1
	for unit in $own_units; do case $group in *"/$unit"*) return 1 ;; esac; done
	case $group in
	*/user.slice/* | */ssh.service* | */sshd.service* | */getty@* | */cron.service* | */crond.service* | */atd.service*) return 0 ;;
	*/orchestrate-connections-* | */orchestrate-nfs-notify.service*) return 1 ;; # they end with the address, and with the NFS server
	*/init.scope*) return 1 ;; # systemd holds the sockets and logs of units
	*.service*) unit=${group%%.service*}; ! is_related "${unit##*/}.service" && ! { is_guest_keeper "${unit##*/}" && runs_guests; } ;;
	*.scope* | */docker/* | */lxc*) ! runs_guests ;;
	*) return 1 ;; # the kernel's threads, and what cannot be told
	esac
}

# Asks systemd once, and keeps the answer in $related.
is_related() { # WORD: it occurs in what the service's units are called, run, need, or stop with them
	[ -n "$own_units" ] && [ -n "$1" ] || return 1
	[ -n "$related" ] || related="$own_units $(timeout -k 1 10 systemctl show \
		-p Names,Requires,Wants,BindsTo,ConsistsOf,BoundBy,RequiredBy,Triggers,PropagatesStopTo,ExecStartPre,ExecStart,ExecStop,ExecStopPost \
		-- $own_units 2>&1)"
	case $related in *"$1"*) ;; *) return 1 ;; esac
}
GUEST_KEEPERS='docker containerd podman virsh libvirt virtqemud virtlogd lxc nspawn machinectl'
is_guest_keeper() { local keeper; for keeper in $GUEST_KEEPERS; do case $1 in *"$keeper"*) return 0 ;; esac; done; return 1; } # NAME
runs_guests() { # containers and virtual machines run outside the unit that starts them, so they may be the service's own
	local keeper
	for keeper in $GUEST_KEEPERS; do ! is_related "$keeper" || return 0; done
	return 1
}

# -- unmounting ----------------------------------------------------------------------------------------------------------

flush_service() { # MOUNT: once a call, before anything is stopped. Remembers that in $was_flushed
	case $1 in - | "${was_flushed:-}") return 0 ;; esac
	was_flushed=$1
	is_much_dirty && real_place "$1" && mounted_at "$place" || return 0
	case $source in /dev/drbd*) ! is_suspended "${source#/dev/drbd}" || return 0 ;; esac
	flush_mount "$source" "$place" || { printf '%s could not be unmounted now, so nothing was stopped\n' "$1"; return 1; }
}

unmount_service() { # MOUNT [DEVICE]
	real_place "$1"
	[ $# = 2 ] || set -- "$1" "$(device_at "$place")"
	unmount "$place" "$2"
}

free_device() { # DEVICE: unmounts it everywhere, and ends whatever is in the way
	local frozen words copies
	places_of "$1"
	frozen=${places% } # a file system that is unmounted while it is frozen keeps its device
	[ -z "$frozen" ] || ! have fsfreeze || timeout -k 1 5 fsfreeze -u "${frozen##* }" 2>/dev/null
	all_unmounted "$1" >/dev/null || {
		unexport
		end_processes TERM "$(processes_in $places)"
		await 2 all_unmounted "$1" >/dev/null || await 10 killed_and_unmounted "$1" >/dev/null
	} || {
		words=$(users_in $places) words=${words#; }
		printf '%s cannot be unmounted from %s: %s\n' "$1" "${places% }" "${words:-the kernel uses it}"
		return 1
	}
	copies=$(processes_with_copy "$1")
	[ -n "$copies" ] || return 0
	end_processes TERM "$copies"
	await 2 has_no_copy "$1" >/dev/null || await 10 killed_copies "$1"
}

all_unmounted() { # DEVICE
	local loop busy
	places_of "$1"
	for loop in $loops; do losetup -d "$loop"; done # one that is mounted goes with its mount
	for busy in $places; do unmounted "$(unescaped "$busy")" "$1"; done
	places_of "$1"
	[ -z "$places" ]
}
killed_and_unmounted() { end_processes KILL "$(processes_in $places)"; all_unmounted "$1"; } # DEVICE
has_no_copy() { [ -z "$(processes_with_copy "$1")" ]; } # DEVICE
killed_copies() { end_processes KILL "$(processes_with_copy "$1")"; has_no_copy "$1"; } # DEVICE

end_processes() { # SIGNAL LINES: of "PID FILE". The node's log says why they ended
	local victims words
	victims=$(printf '%s\n' "$2" | while read -r process _; do case $process in '' | 1 | "$$") ;; *) printf '%s\n' "$process" ;; esac; done | sort -u)
	[ -n "$victims" ] || return 0
	words="SIG$1, because the service has to stop here$(printf '%s\n' "$2" | say_users true)"
	printf '%s\n' "$words"
	! have logger || logger -t orchestrate -- "$words"
	kill -s "$1" $victims 2>/dev/null
}

unexport() { # of $places: an NFS server that is no unit of the service holds what it exports
	local exports
	[ -r /var/lib/nfs/etab ] && exports=$(cat /var/lib/nfs/etab) || return 0
	printf '%s\n' "$exports" | while read -r path client; do
		! is_in_places "$path" || timeout -k 1 10 exportfs -u "${client%%"("*}:$(unescaped "$path")"
	done
	timeout -k 1 10 exportfs -f
}
