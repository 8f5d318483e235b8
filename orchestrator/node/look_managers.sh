# Other programs that manage DRBD resources on this node. In the same shell as look.sh, with its functions.
# A program counts if it runs or if the next boot starts it. Its files may hold passwords: only what names DRBD is printed.
# Needs: node/look.sh
unit_runs() { # UNIT: a process of it is there, as systemd's own bookkeeping has it
	for place in /sys/fs/cgroup/system.slice /sys/fs/cgroup/systemd/system.slice; do
		[ -r "$place/$1.service/cgroup.procs" ] && read -r line <"$place/$1.service/cgroup.procs" && return 0
	done
	[ "$1" = corosync ] && corosync_runs
}

corosync_runs() { # it leaves its unit if only the root cgroup may run in real time (move_to_root_cgroup in corosync.conf(5))
	{ read -r line </run/corosync.pid && read -r line <"/proc/$line/comm"; } 2>/dev/null && [ "$line" = corosync ]
}

look_managers() {
	say managers
	managers=''
	if [ -d /run/systemd/system ]; then
		for unit in pacemaker pacemaker_remote drbd-reactor linstor-satellite ganeti-noded pve-cluster keepalived heartbeat; do
			if unit_runs $unit; then manager runs $unit
			elif [ -L /etc/systemd/system/multi-user.target.wants/$unit.service ]; then manager boots $unit; fi
		done
	else
		for stat in /proc/[0-9]*/stat; do
			read -r line 2>/dev/null <"$stat" || continue # it has ended meanwhile
			case $line in
			*"(pacemakerd)"*) manager runs pacemaker ;;
			*"(ganeti-noded)"*) manager runs ganeti-noded ;;
			*"(keepalived)"*) manager runs keepalived ;;
			*"(heartbeat)"*) manager runs heartbeat ;;
			esac
		done
	fi
	case $managers in *pacemaker*) look_pacemaker ;; esac
	say paused
	for record in "$PAUSED_DIR"/*; do [ ! -e "$record" ] || printf '%s\n' "${record##*/}"; done
	case $managers in *drbd-reactor*) look_reactor ;; esac
	case $managers in *linstor*) look_linstor ;; esac
	case $managers in *pve*) look_proxmox ;; esac
	case $managers in *keepalived*) look_keepalived /etc/keepalived/*.conf /etc/keepalived/*/*.conf ;; esac
	case $managers in *heartbeat*) say heartbeat; grep -soE '^[^#]+' /etc/ha.d/haresources | grep -oE 'drbddisk[^ ]*|/dev/drbd[^ :]*' ;; esac
}

look_keepalived() { # FILE...: the commands about DRBD in them, and in the scripts that they call at a change of state
	say keepalived
	# shellcheck disable=SC2013 # words are wanted
	for file in "$@" $(grep -hsoE '^[^#!]*notify[^#!]*' "$@" | grep -oE '/[A-Za-z0-9_./+-]+'); do
		[ ! -f "$file" ] || grep -oE '^[^#]+' "$file" 2>/dev/null # it may be a program
	done | grep -vE '^[^a-z]*!.*notify' | grep -oiE 'drbd(adm|setup)[^;&|>)]*|mount [^;&|]*/dev/drbd[^ ]*'
}

manager() { # runs|boots UNIT
	managers="$managers $2"
	printf '%s %s\n' "$1" "$2"
}

look_pacemaker() { # the CIB is one file on every node; it has no line breaks that one could rely on
	say pacemaker
	for cib in /var/lib/pacemaker/cib/cib.xml /var/lib/heartbeat/crm/cib.xml; do
		[ -r $cib ] || continue
		printf 'read %s\n' $cib
		grep -oE '</?(primitive|template|clone|master|group|bundle|cluster_property_set|meta_attributes|rule)( [^>]*)?>|<nvpair [^>]*(drbd|maintenance)[^>]*>' $cib
		return 0
	done
}

look_reactor() {
	say reactor
	folder=/etc/drbd-reactor.d
	if [ -r /etc/drbd-reactor.toml ]; then
		while read -r line || [ -n "$line" ]; do
			case $line in snippets*\"*\"*) folder=${line#*\"}; folder=${folder%%\"*} ;; esac
		done </etc/drbd-reactor.toml
	fi
	for file in /etc/drbd-reactor.toml "$folder"/*.toml; do
		[ -e "$file" ] || continue
		say reactor "$file"
		if [ -r "$file" ]; then copy "$file"; else printf 'it cannot be read\n'; fi
	done
}

look_linstor() { # its satellite keeps a resource file for each resource that it has here
	say linstor
	[ -r /var/lib/linstor.d ] || return 0
	printf 'read /var/lib/linstor.d\n'
	for file in /var/lib/linstor.d/*.res; do [ ! -e "$file" ] || printf '%s\n' "${file##*/}"; done
}

look_proxmox() { # storage that it makes on DRBD by itself is of type drbd
	say proxmox
	[ -r /etc/pve/storage.cfg ] || return 0
	printf 'read /etc/pve/storage.cfg\n'
	while read -r line || [ -n "$line" ]; do case $line in drbd:*) printf '%s\n' "$line" ;; esac; done </etc/pve/storage.cfg
}
