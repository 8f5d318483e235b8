# What stands on DRBD in a file server with GFS2: for `init` only. Reads only, and prints no password.
# Needs: node/look.sh
survey_file_server() { # FILE...: says of each whether `orchestrate` wrote it. $notice: the words that show that
	say gfs2 # DEVICE MOUNT OPTIONS CLUSTER:NAME
	while read -r device where type options _; do
		[ "$type" != gfs2 ] || printf '%s %s %s %s\n' "$device" "$where" "$options" "$(timeout -k 1 10 blkid -p -o value -s LABEL "$device")"
	done </proc/mounts
	say lockspaces
	for space in /sys/kernel/dlm/*; do printf '%s\n' "${space##*/}"; done
	say corosync
	[ ! -r /etc/corosync/corosync.conf ] ||
		grep -oE '^[^#]*' /etc/corosync/corosync.conf | grep -E '[{}]|\<(cluster_name|token|mcastport|name|nodeid|ring0_addr):'
	say dlm
	[ ! -r /etc/dlm/dlm.conf ] || grep -E '^[[:space:]]*(device|connect|fence_all|enable_fencing)' /etc/dlm/dlm.conf | without_secrets
	if [ -r /etc/orchestrate/fence/nodes ]; then # as lines of dlm.conf
		while read -r number node method agent _; do
			[ "$method" = agent ] && [ -r "/etc/orchestrate/fence/$node" ] || continue
			printf 'device %s %s ' "$node" "$agent"
			sed 's/[[:space:]]/,/g' "/etc/orchestrate/fence/$node" | tr '\n' ' '
			printf '\nconnect %s node=%s\n' "$node" "$number"
		done </etc/orchestrate/fence/nodes | without_secrets
	fi
	say samba
	! have testparm || timeout -k 1 20 testparm -s 2>/dev/null | grep -E '^(\[|	(path|clustering) = )'
	say our-shares
	[ ! -r /etc/samba/orchestrate.conf ] || copy /etc/samba/orchestrate.conf
	say running
	grep -hxE 'smbd|ctdbd' /proc/[0-9]*/comm 2>/dev/null
	say ours
	for file; do ! grep -qsF "$notice" "$file" || printf '%s\n' "$file"; done
	read -r uptime _ </proc/uptime
	say end "$uptime"
}

without_secrets() { # only options that are known to be none keep their values; no other word is printed
	awk '{
		named = $1 == "device" ? 3 : $1 ~ /^enable_fencing/ ? 1 : 2
		for (i = 1; i <= NF; i++) {
			if (i <= named || $i ~ /^(node|ip|ipaddr|ipport|port|plug|login|username|lanplus|ssl|method|delay|(power|login|shell)_(wait|timeout))=/) printf "%s ", $i
			else if ($i ~ /^[a-z_]+=/) printf "%s= ", substr($i, 1, index($i, "=") - 1)
		}
		print ""
	}'
}
