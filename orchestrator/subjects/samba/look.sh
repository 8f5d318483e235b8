# What smbd says, and which shares lie in the shared file systems.
# Needs: layers/look.sh node/look.sh node/smb_sessions.sh subjects/samba/answers.sh
look_samba() {
	smb_port=''
	if running smbd; then say sessions; sessions; smbd_listens || say smbd-deaf; fi
	if smbd_is_unclustered; then say smbd-unclustered; elif smbd_hangs "$smb_port"; then say smbd-hangs; fi
}

# An smbd follows `clustering` only when it starts. Under ctdb, the name of its table of locks ends with the node's number.
smbd_is_unclustered() {
	find_smbd || return
	[ -r /etc/samba/orchestrate.conf ] && while read -r line; do
		[ "$line" != 'clustering = yes' ] || { timeout -k 1 5 grep -qs '/locking[.]tdb$' "/proc/$smbd_pid/maps"; return; }
	done </etc/samba/orchestrate.conf
	return 1
}

shares_below() { # MOUNT...: SHARE|MODULES. A shell reads byte by byte, so grep drops the other lines
	grep -E '^\[|^	(path|vfs objects) = ' | each_share_below print_share_and_modules "$@"
}
print_share_and_modules() { printf '%s|%s\n' "$1" "$2"; }

# FUNCTION MOUNT...: called for each share in these file systems, of what `testparm -s` prints. It gets the name, the modules, and the lines with a colon.
each_share_below() {
	local for_share="$1" share='' where='' modules='' every='' options='' line
	shift
	while IFS= read -r line; do
		case $line in
		'['*']') ! is_in_mounts "$@" || "$for_share" "$share" "$modules" "$options"; share=${line#?} where='' modules=$every options=''; share=${share%?} ;;
		'	path = '*) where=${line#*= } ;;
		'	vfs objects = '*) modules=${line#*= }; [ "$share" != global ] || every=$modules ;;
		*) case ${line%%=*} in *:*) options="$options$line
" ;; esac ;;
		esac
	done
	! is_in_mounts "$@" || "$for_share" "$share" "$modules" "$options"
}
is_in_mounts() { # MOUNT...: reads $where
	local mount
	for mount; do case $where/ in "$mount"/*) return 0 ;; esac; done
	return 1
}
