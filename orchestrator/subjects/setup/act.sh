# Writing the files of the layers.
# Needs: node/lease.sh
write_files() { # PATH MODE CONTENT...: all are on disk, whole, before the first takes its place; what was there is kept beside it
	local paths='' folders='' reloads='' folder path words
	while [ $# -ge 3 ]; do
		paths="$paths $1"
		case " $folders " in *" ${1%/*} "*) ;; *)
			folder=${1%/*} # a new folder is on disk only when the one above it is, too
			until folders="$folders ${folder:-/}" && [ -d "${folder:-/}" ]; do folder=${folder%/*}; done
			[ -d "${1%/*}" ] || mkdir -p "${1%/*}" ;;
		esac
		[ ! -e "$1.new" ] || rm -f "$1.new" # of a run that was killed, with a mode of its own
		(case $2 in 0644) umask 022 ;; *) umask 077 ;; esac; printf '%s' "$3" >"$1.new") || { unwritten "$1" $paths; return 1; }
		case $2 in 0600 | 0644) ;; *) chmod "$2" "$1.new" || return ;; esac
		shift 3
	done
	for path in $paths; do
		words=$(accepted "$path" 2>&1) || { printf '%s was not replaced, its program refuses the new one: %s\n' "$path" "$words"; forget_new $paths; return 1; }
	done
	for path in $paths; do
		[ "$path" != "$NFS_CONF" ] || continue # exportfs fails without a word if that folder has a file with another ending
		cmp -s "$path.new" "$path" || [ ! -e "$path" ] || cp -p "$path" "$path.before" || { unwritten "$path" $paths; return 1; }
	done
	sync $(for path in $paths; do printf '%s.new ' "$path"; done) || return
	for path in $paths; do # a unit and corosync.conf keep their time if nothing in them is new, or their daemon would seem to have an older one
		case $path in
		*/nfs-server.service.d/* | */smbd.service.d/* | */orchestrate-nfs-state.service*) ! is_same "$path" || continue; reloads=yes ;;
		*/corosync.conf) ! is_same "$path" || continue ;;
		esac
		mv "$path.new" "$path" || return
	done
	sync $folders || return
	[ -z "$reloads" ] || systemctl daemon-reload # now, so that no take-over has to
}

is_same() { cmp -s "$1.new" "$1" && rm "$1.new"; } # PATH: PATH.new is then removed

unwritten() { # PATH [PATH...]: dash's printf says "I/O error" for whatever it was
	printf '%s could not be written; there: %s\n' "$1" "$(df -P "${1%/*}" | tail -n 1)"
	forget_new "$@"
}
forget_new() { local path; for path; do rm -f "$path.new"; done; }

accepted() { # PATH: the program that is to read PATH.new can read it; else its words. What is not there has no say
	case $1 in
	/etc/corosync/corosync.conf) ! have corosync || corosync_reads "$1.new" ;;
	/etc/lvm/lvmlocal.conf) ! have lvm || lvm_reads "$1.new" ;;
	/etc/samba/orchestrate.conf) ! have testparm || samba_reads "$1.new" yes ;;
	esac
}

asked() { # COMMAND...: what it says goes into $said. One that cannot run, or does not answer in time on a busy node, has refused nothing
	said=$(timeout -k 1 10 "$@" 2>&1)
	case $? in 0 | 12[4-7] | 137) ;; *) return 1 ;; esac
}
