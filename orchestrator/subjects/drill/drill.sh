# What a drill does on a node.
# Needs: node/lease.sh node/look.sh node/look_records.sh node/records.sh
UNITS=/etc/systemd/system HOLD=orchestrate-drill.service

keep_drill() { # LINE
	! written_by_newer || return 75
	set_record "$DRILL_FILE" "$1"
}

# A virtual machine can boot faster than the other node takes over, and then no take-over would be rehearsed.
hold_next_boot() { # SECONDS: the next boot waits before its network starts, until so long from now. The unit removes itself first
	local end
	[ -e /proc/sysrq-trigger ] || { printf 'its kernel has no /proc/sysrq-trigger\n' >&2; return 1; }
	end=$(date +%s) && end=$((end + $1)) || return
	mkdir -p $UNITS/sysinit.target.wants && printf '%s\n' '[Unit]' "Description=orchestrate drill: wait $1 s at most" \
		DefaultDependencies=no After=systemd-remount-fs.service Wants=network-pre.target \
		'Before=sysinit.target network-pre.target ssh.service sshd.service' '[Service]' Type=oneshot \
		"ExecStart=-/bin/rm -f $UNITS/$HOLD $UNITS/sysinit.target.wants/$HOLD" \
		"ExecStart=-/usr/bin/timeout $1 /bin/sh -c 'until [ \$\$(date +%%s) -ge $end ]; do sleep 1; done'" >$UNITS/$HOLD &&
		ln -sf $UNITS/$HOLD $UNITS/sysinit.target.wants/$HOLD && sync $UNITS/$HOLD $UNITS/sysinit.target.wants $UNITS
}

release_next_boot() { rm -f $UNITS/$HOLD $UNITS/sysinit.target.wants/$HOLD; }

crash() { # BOOT_ID: the kernel restarts at once. It writes nothing out, and closes no connection
	local boot=''
	read -r boot </proc/sys/kernel/random/boot_id
	[ "$boot" = "$1" ] || { printf 'it has booted since it was looked at\n' >&2; return 76; }
	printf b >/proc/sysrq-trigger
}

running_parts() { # KIND NAME ...: the boot id, then each part up to the first one that does not run
	first /proc/sys/kernel/random/boot_id
	while [ $# -ge 2 ] && part_runs "$1" "$2"; do
		printf '%s %s\n' "$1" "$2"
		shift 2
	done
}
