# Thin pools, and what the guard of the versions reports. Reads only. The caller sets $report_file.
show_report() { # sets $has_report
	local now written report
	has_report=no
	[ -r "$report_file" ] && read -r written report <"$report_file" && read -r now _ </proc/uptime || return 0
	[ $((${now%.*} - written)) -lt 60 ] || return 0
	has_report=yes
	printf 'report %s\n' "$report"
}

show_report_if_any() { # MARK...
	local mark
	for mark; do [ ! -e "$mark" ] || { show_report; return; }; done
	echo calm
}

show_lines() { local line; [ ! -r "$1" ] || while read -r line; do printf '%s\n' "$line"; done <"$1"; } # FILE

show_pool() { # DISK [RESOURCE]: starts a process only for a thin volume. Device mapper is asked, because lvs reads every disk
	local device below name
	for device in /sys/block/dm-*; do
		[ "$1" -ef "/dev/${device##*/}" ] || continue
		for below in "$device"/slaves/*; do
			[ -r "$below/dm/name" ] && read -r name <"$below/dm/name" || continue
			case $name in *-tpool) ;; *) continue ;; esac
			printf 'pool %s ' "$name" && dmsetup status --noflush "$name" || echo
			[ -n "${2:-}" ] || continue
			printf 'volume %s %s ' "$2" "$name" && dmsetup status --noflush "$1" || echo
		done
	done
}

show_pools() { # GUARDED-DISK [DISK]...: the first one may be empty
	local disk
	show_report
	[ $has_report = yes ] || [ -z "$1" ] || show_pool "$1"
	shift
	for disk; do show_pool "$disk"; done
}

show_thin_volumes() { # [RESOURCE found|described DISK]...: without those that a resource file of the owner keeps thin
	while [ $# -ge 3 ]; do
		[ "$2" = found ] && drbdadm dump "$1" 2>/dev/null | grep -Eq 'csums-alg|rs-discard-granularity[[:space:]]+0*[1-9]' || show_pool "$3" "$1"
		shift 3
	done
}
