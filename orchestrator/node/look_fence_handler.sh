# What could keep DRBD's fence handler from its work. For `check`. Reads only.
# Needs: node/look.sh
look_fence_handler() { # ROOT
	say limits # `drbdadm dump` leaves this setting out
	for file in "$1/etc/drbd.conf" "$1"/etc/drbd.d/*.conf "$1"/etc/drbd.d/*.res; do
		[ -r "$file" ] || continue
		while read -r line || [ -n "$line" ]; do
			line=${line%%'#'*}
			case $line in *cmd-timeout-long*) line=${line##*cmd-timeout-long}; printf '%s;%s\n' "${line%%;*}" "$file" ;; esac
		done <"$file"
	done
	enforce=0
	[ ! -r "$1/sys/fs/selinux/enforce" ] || read -r enforce <"$1/sys/fs/selinux/enforce" || : # it has no end of a line
	if [ "$enforce" = 1 ]; then
		say context
		selinuxexeccon "$1/sbin/drbdadm" system_u:system_r:kernel_t:s0 2>/dev/null
		say modules
		timeout -k 1 30 semodule -l 2>/dev/null
	fi
	read -r uptime _ </proc/uptime
	say end "$uptime"
}
