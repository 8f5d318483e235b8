# What a node says of a cluster that exists already. Reads only.
# Needs: drbd/look_definition.sh drbd/look_generation.sh node/look.sh node/look_managers.sh
survey() {
	which_generation
	look_node
	look_managers
	old=no # 8.3's drbdadm prints its resources, too
	look_definitions - 0 - 0 -
	say addresses
	if have ip; then ip -o addr show 2>&1; else hostname -I 2>&1; fi
	say corosync
	for file in /etc/corosync/corosync.conf /etc/cluster/cluster.conf; do [ ! -r $file ] || grep -E 'cluster_name:|<cluster ' $file; done
	say shares # names and places only: the file may hold passwords
	[ ! -r /etc/samba/smb.conf ] || grep -E '^[[:space:]]*(\[|path[[:space:]]*=)' /etc/samba/smb.conf
	say exports
	[ ! -r /etc/exports ] || grep -E '^[[:space:]]*"?/' /etc/exports
	say mounts
	grep -E '^/dev/' /proc/mounts
	say volumes # logical volumes on DRBD's devices
	for name in /sys/class/block/drbd*/holders/*/dm/name; do
		below=${name#/sys/class/block/}
		[ ! -r "$name" ] || { printf '%s ' "${below%%/*}"; first "$name"; }
	done
	say using # the units that have something open on DRBD's devices, or on logical volumes
	while read -r what where _; do
		case $what$where in */) continue ;; /dev/drbd* | /dev/mapper/*) ;; *) continue ;; esac
		find /proc/[0-9]*/cwd /proc/[0-9]*/fd -maxdepth 1 \( -lname "$where" -o -lname "$where/*" \) 2>/dev/null | while read -r link; do
			process=${link#/proc/}
			group=$(cat "/proc/${process%%/*}/cgroup" 2>/dev/null) || continue # cgroup v1 has a line for each controller
			case $group in */system.slice/*.service*) unit=${group%%.service*}; printf '%s %s.service\n' "$where" "${unit##*/}" ;; esac
		done
	done </proc/mounts
	say kernel # what DRBD has, defined or not
	if [ $generation = 8 ]; then [ ! -r /proc/drbd ] || copy /proc/drbd; else $setup status 2>&1; fi
	read -r uptime _ </proc/uptime
	say end "$uptime"
}
