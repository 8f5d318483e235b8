# FOLDER [NAME PATH]..., and an smb.conf on stdin: starts an smbd that only this script can reach, and reads the top folder of each share. It runs in new namespaces.
# It ends with 1 if a share refuses, and with 2 if that could not be tried.
folder=$1 result=0
shift
trap 'rm -rf "$folder"' EXIT
rm -rf "$folder" && mkdir -m 755 "$folder" "$folder/empty" && mkdir -m 700 "$folder/private" && ip link set lo up || exit 2
cat >"$folder/smb.conf" && cd / || exit 2
(
	smbd -F --no-process-group --debug-stdout -s "$folder/smb.conf" >>"$folder/log" 2>&1
	: >"$folder/ended"
) >/dev/null 2>&1 &
until grep -qs ':01BD [0-9A-F:]* 0A ' /proc/net/tcp /proc/net/tcp6; do
	[ ! -e "$folder/ended" ] || { cat "$folder/log"; exit 2; }
	sleep 0.1
done

# One client for all, because two processes for each share take long. If a share fails here, each one gets a client and a log of its own.
all_open() { # [NAME PATH]...
	local count="$(($# / 2))" commands='' said
	while [ $# -ge 2 ]; do
		case $1 in *[\"\;]*) return 1 ;; esac # smbclient cannot quote these
		commands="${commands}tcon \"$1\";ls .;"
		shift 2
	done
	said=$(timeout $((10 + count / 5)) smbclient -s /dev/null -U % '//127.0.0.1/IPC$' -c "$commands" 2>&1 | grep -v NO_SUCH_FILE)
	[ "$(printf '%s\n' "$said" | grep -c '^tcon to .* successful')" = "$count" ] && [ "${said#*NT_STATUS}" = "$said" ]
}
[ $# -le 2 ] || ! all_open "$@" || exit 0

while [ $# -ge 2 ]; do
	: >"$folder/log"
	if ! said=$(smbclient -s /dev/null -U % -t 10 "//127.0.0.1/$1" -c 'ls .' 2>&1); then
		case $said in
		*'tree connect failed: NT_STATUS_ACCESS_DENIED'* | *'tree connect failed: NT_STATUS_IO_TIMEOUT'*) ;; # says nothing about its users
		*'NT_STATUS_ACCESS_DENIED listing'* | *'NT_STATUS_IO_TIMEOUT listing'* | *'NT_STATUS_NO_SUCH_FILE listing'*) ;;
		*'tree connect failed: '* | *NT_STATUS_*' listing'*)
			printf '==refuses %s\n%s\n' "$1" "${said##*'tree connect failed: '}"
			head -n 20 "$folder/log"
			result=1 ;;
		*) printf '%s\n' "$said"; [ "$result" = 1 ] || exit 2 ;;
		esac
	fi
	shift 2
done
exit "$result"
