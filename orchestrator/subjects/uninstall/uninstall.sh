# Removes all that is ours from a node whose layers are down. Each function can be called again after an interruption.
# Needs: layers/mount_point.sh node/lease.sh subjects/disk/look.sh subjects/fencing/drbd_helper.sh subjects/installation/steps.sh subjects/witness/steps.sh

remove_programs() { # UNIT...: also those that have no file
	local one
	! list_versions | grep -q . || { echo 'a version was taken meanwhile. Type: orchestrate up, then: orchestrate versions delete --all'; return 1; }
	[ -d /run/systemd/system ] || return 0
	withdraw_drbd_helper && remove_witness && remove_supervisor && remove_hand_over || return
	for one; do
		! systemctl -q is-active "$one" || systemctl stop "$one" || return
		remove_unit "$one" || return
	done
}

unmask_units() { [ ! -e "$ANNOUNCE_FOLDER" ] || systemctl -q unmask "$@"; } # UNIT...

delete_lines() { # FILE PATTERN: only if it has such a line
	! grep -qsE "$2" "$1" || { sed -i -E "\\%$2%d" "$1" && sync "$1" "${1%/*}"; }
}

leave_resource() { # RESOURCE: without our handler, it may have only one Primary
	local file="/etc/drbd.d/$1.res"
	grep -qsF "$FENCE_PROGRAM" "$file" || return 0
	delete_lines "$file" '^[[:space:]]*(fencing resource-and-stonith|allow-two-primaries[^;]*);|^# checksum ' &&
		delete_lines "$file" "^[[:space:]]*fence-peer \"$FENCE_PROGRAM"
}

leave_cluster() { delete_lines /etc/dlm/dlm.conf "$FENCE_PROGRAM" && delete_lines /etc/lvm/lvmlocal.conf '^[[:space:]]*use_lvmlockd = 1'; }

leave_samba() { # SMB_CONF PATH TEXT: the shares, for the owner to include
	(umask 022 && printf '%s' "$3" >"$2") && sync "$2" && delete_lines "$1" '^[[:space:]]*include = /etc/samba/orchestrate[.]'
}

leave_mount_point() { ! grep -qsxF "$1 yes" $SEALED_FILE || unseal "$1"; } # MOUNT

remove_paths() { # PATTERN...
	local pattern
	# shellcheck disable=SC2086 # patterns
	for pattern; do rm -rf $pattern || return; done
	rm -rf --one-file-system /run/orchestrate-versions/.whole
	rmdir /etc/orchestrate "$STATE" /run/orchestrate-versions/* /run/orchestrate-versions /etc/systemd/system/*.service.d 2>/dev/null # those that are empty now
	[ ! -d /run/systemd/system ] || systemctl daemon-reload
}
