# Changes an option of a GFS2 that is mounted.
with_mount_option() { # MOUNT OPTION FUNCTION ARGUMENT...: for a GFS2 that was mounted with other settings
	local what where how remount_failed=''
	while read -r what where _ how _; do
		[ "$where" = "$1" ] || continue
		case ,$how, in *,sync,*) ;; *) [ "$2" != async ] || break ;; esac # the kernel does not list `async`
		case ,$how, in *",$2,"*) ;; *) remount_when_thawed "$how,$2" "$what" "$1" || remount_failed=yes; break ;; esac
	done </proc/mounts
	shift 2
	"$@" && [ -z "${remount_failed:-}" ]
}

remount_when_thawed() { # OPTIONS DEVICE MOUNT: a file system is busy while a version or a backup has frozen it, for 20 s at most
	local said tries=0
	until said=$(LC_ALL=C mount -o "remount,$1" "$2" "$3" 2>&1 </dev/null); do
		tries=$((tries + 1))
		case $said in *busy*) ;; *) tries=30 ;; esac
		[ "$tries" -lt 30 ] || { printf '%s\n' "$said" >&2; return 1; }
		sleep 1
	done
}
