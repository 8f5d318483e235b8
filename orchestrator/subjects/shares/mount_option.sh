# Changes an option of a GFS2 that is mounted.
with_mount_option() { # MOUNT OPTION FUNCTION ARGUMENT...: for a GFS2 that was mounted with other settings
	local what where how remount_failed=''
	while read -r what where _ how _; do
		[ "$where" = "$1" ] || continue
		case ,$how, in *,sync,*) ;; *) [ "$2" != async ] || break ;; esac # the kernel does not list `async`
		case ,$how, in *",$2,"*) ;; *) mount -o "remount,$how,$2" "$what" "$1" </dev/null || remount_failed=yes; break ;; esac
	done </proc/mounts
	shift 2
	"$@" && [ -z "${remount_failed:-}" ]
}
