# What a boot of this node would start, and in which order: for `check` only, so it may take a second. Reads only.
# Arguments: MOUNT... -- then for each resource NAME MINOR DISK. $clustered: the smb.conf of shares that several nodes serve; $shared: mounts
# that Samba serves; $ports: DRBD's, a filter as `ss` takes it.
# grep filters long outputs, because a shell reads a pipe byte by byte. The limits are for a busy node: systemd was seen to take more than 10 s for its answer.
# Needs: firewall/look.sh layers/look.sh node/look.sh node/look_managers.sh subjects/cluster/look.sh subjects/disk/look_boot.sh subjects/gfs2/look.sh subjects/samba/look.sh
look_boot() {
	say init
	if [ -d /run/systemd/system ]; then printf 'systemd\n'; else printf 'sysv\n'; fi
	have chkconfig && printf 'chkconfig\n'
	say units
	if [ -d /run/systemd/system ]; then
		all=$(timeout -k 1 60 systemctl list-dependencies --plain --all --no-pager default.target | grep -E '[.](service|target|mount|automount)$')
		timeout -k 1 60 systemctl show --no-pager -p Id -p Names -p Wants -p Requires -p After -- $all
	fi
	say links
	for link in /etc/rc[S0-6].d/[SK][0-9][0-9]*; do [ -L "$link" ] && printf '%s\n' "${link#/etc/}"; done
	say fstab
	mounts=' '
	while [ $# -gt 0 ] && [ "$1" != -- ]; do mounts="$mounts$1 "; shift; done
	shift
	[ -r /etc/fstab ] && while read -r what where type how _; do # only what is ours: other lines may hold passwords
		case "$what $type $mounts" in
		'#'*) ;;
		*" gfs "* | *" gfs2 "* | *" ocfs2 "* | /dev/drbd* | *" $where "*) printf '%s %s %s %s\n' "$what" "$where" "$type" "$how" ;;
		esac
	done </etc/fstab
	say scripts
	for script in /etc/rc.local /etc/rc.d/rc.local /etc/rc.d/rc.sysinit; do
		[ -x "$script" ] && [ ! -L "$script" ] && grep -HE '^[^#]*\<(drbdadm|drbdsetup|vgchange|lvchange)\>' "$script" </dev/null
	done
	say shares
	[ -z "${clustered:-}" ] || ! running smbd || timeout -k 1 60 testparm -s "$clustered" 2>/dev/null | shares_below $mounts
	! unit_runs firewalld || look_firewall
	say selinux
	[ ! -r /sys/fs/selinux/enforce ] || look_selinux $shared
	say devicesfile; uses_devicesfile && printf 'yes\n'
	while [ $# -ge 3 ]; do sees_backing "$1" "$2" "$3"; shift 3; done
	say stops # corosync writes down when it could not run for 0.8 times its token
	if have corosync && have journalctl; then
		timeout -k 1 60 journalctl -q -b -o cat -u corosync 2>/dev/null | grep 'not scheduled'
		printf 'end\n'
	fi
	say round-trips
	[ -z "${ports:-}" ] || ! have ss || timeout -k 1 30 ss -tinH "$ports" 2>/dev/null
	say clock; date +%s.%N # last, for it is compared with the moment at which this answer comes
	read -r uptime _ </proc/uptime
	say end "$uptime"
}

look_selinux() { # MOUNT...: may smbd use what is mounted there. These files have no end of a line: `read` fails, and has read it
	read -r line </sys/fs/selinux/enforce || :
	printf 'enforce %s\n' "$line"
	read -r line </sys/fs/selinux/booleans/samba_export_all_rw || :
	printf 'samba_export_all_rw %s\n' "$line"
	spaces
	while read -r _ where _; do
		case " $* " in *" $where "*) [ $stopped = yes ] || aside stat -c 'label %C %n' "$where" ;; esac
	done </proc/mounts
}
