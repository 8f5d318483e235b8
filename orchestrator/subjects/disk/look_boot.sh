# Whether LVM could take the disk below DRBD at a boot. Reads only.
# Needs: drbd/look_disk.sh layers/look.sh node/look.sh
sees_backing() { # NAME MINOR DISK: what LVM knows of the disk below DRBD; nothing, if it is hidden from it
	say lvm "$1"
	have pvs || { printf 'no LVM\n'; return; }
	is_suspended "$2" && { printf 'suspended\n'; return; }
	resolve "$3"
	printf 'disk %s\n' "$disk"
	seen=$(pvs_of vg_autoactivation "$disk") # a name that LVM has known since 2.03.12
	case $seen in *nrecognised*) seen=$(pvs_of vg_attr "$disk") ;; esac
	printf '%s\n' "$seen"
	group=${seen#*"$disk|"} # of a disk that LVM sees twice, here and through DRBD, pvs does not show the lock type
	case $group in "$seen" | '|'*) ;; *'||'*) printf 'lock %s\n' "$(lock_type "${group%%|*}")" ;; esac
}

lock_type() { # GROUP
	timeout -k 1 30 vgs --config global/use_lvmlockd=1 --nolocking --noheadings -o vg_lock_type "$1" 2>/dev/null
}

pvs_of() { # FIELD DISK; a shared group is shown only where the lock daemon is configured
	timeout -k 1 30 pvs --config global/use_lvmlockd=1 --nolocking --noheadings --separator '|' -o "pv_name,vg_name,vg_lock_type,$1" "$2" 2>&1
}
