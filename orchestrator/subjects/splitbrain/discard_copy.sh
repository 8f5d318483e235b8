# Gives the victim of a split brain new metadata.
# Needs: drbd/look_disk.sh drbd/steps.sh

is_down_and_unused() { # NAME MINOR DISK
	local seen='' holder disk sys
	[ ! -r /proc/drbd ] || link_now "$1" "$2" 2>/dev/null
	case $seen in '' | 'exists -'* | cs:Unconfigured*) ;; *) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
	resolve "$3"
	for holder in "$sys"/holders/* "$sys"/*/holders/*; do
		[ ! -e "$holder" ] || { printf 'still in use by %s\n' "${holder##*/}"; return 76; }
	done
}

discard_copy() { # NAME MINOR DISK IDENTIFIERS: on all volumes
	each is_down_and_unused "$@" && each still "$@" && each_volume forget_alone "$@" && drop_ticket "$1" || return
	each_volume renew_metadata "$@"
}

# drbdmeta refuses a physical volume whose size pvs does not tell it, as for a shared volume group. The full copy brings LVM's label back.
renew_metadata() { # NAME MINOR DISK
	once_disk_is_free wipefs -a -q -t LVM2_member "$3" && once_disk_is_free adm_with --force create-md "$1"
}
