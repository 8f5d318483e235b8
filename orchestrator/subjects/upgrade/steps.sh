# The steps from DRBD 8.4 to DRBD 9.
# Needs: drbd/look.sh drbd/look_disk.sh drbd/prepare.sh drbd/steps.sh node/lease.sh
unload_module() { # the kernel refuses while it has a resource
	[ $generation = 9 ] || [ ! -r /proc/drbd ] || rmmod drbd
}

rewrite_file() { # FILE TEXT: drbdadm cannot try it, because it reads no file while another one is still that of 8.4
	case $2 in *shared-secret*) umask 077 ;; esac
	write_file "$1" "$2"
}

# NAME MINOR DISK IDENTIFIERS: `create-md --force` converts the metadata of 8.4. It would overwrite that of 9, so it follows only a look at the former
convert_metadata() {
	local saved older newer flags
	metadata_of "$2" "$3"
	without_flags read_old_gi
	[ "$gi" = "$4" ] || { printf 'the identifiers of 8.4 are %s, were %s\n' "$gi" "$4"; return 76; }
	kept_as "$1"
	saved=$STATE/metadata/$kept.$current-$bitmap.v08
	once_disk_is_free drbdmeta "$2" v08 "$where" "$index" apply-al && mkdir -p $STATE/metadata || return
	once_disk_is_free dump_old_metadata "$2" "$saved.new" && sync "$saved.new" && mv "$saved.new" "$saved" || return
	sync $STATE/metadata $STATE || return
	# The conversion drops the bitmap's identifier. In the history it still shows which copy is newer, and all of that one is copied
	[ "$bitmap" = 0000000000000000 ] || older=$newer newer=$bitmap
	# 8.4 learns of a crash from the Primary's flag, and 9 from a flag of its own. Without that, it would forget what the activity log has marked
	case $flags in ?:?:1:*) flags=${flags%:*}:1 ;; esac
	drbdmeta --force "$2" v08 "$where" "$index" set-gi "$current:0:$newer:$older:$flags" || return
	drbdmeta --force "$2" v09 "$where" "$index" create-md 1
}

dump_old_metadata() { drbdmeta "$1" v08 "$where" "$index" dump-md >"$2"; } # MINOR FILE

read_old_gi() { gi=$(drbdmeta - v08 "$where" "$index" get-gi 2>/dev/null) && flags=${gi#*:*:*:*:}; } # into $gi and $flags

renew_identifier() { # NAME MINOR DISK IDENTIFIERS: the marked blocks stay marked. DRBD refuses while it is connected
	still "$@" && $setup new-current-uuid "$2"
}
