# SMB_CONF MOUNT FOLDER...: starts smbd in new namespaces, and ends when it listens. It writes only to memory.
conf=$1 top=$2
shift 2
cover() {
	[ -d "$1" ] || { printf '%s is missing\n' "$1"; return 1; }
	mount -n -t tmpfs -o mode=755,size=128m trial "$1"
}

# A copy keeps the folder's faults. The working folder still is the old one below the new mount. Large caches are left out.
cover_with_copy() (
	cd "$1" && cover "$1" || exit
	find . -xdev -maxdepth 1 \( -type d -o -type l -o -type f -size -8M \) -print0 | tar -c --null --no-recursion -T - | tar -xp -C "$1"
)

cover "$top" && cover /var/log && mkdir /var/log/samba && ip link set lo up || exit
for folder; do
	case $folder in
	"$top"/*) mkdir -p "$folder/private" ;;
	/run/* | /var/run/*) ;;
	*/samba/orchestrate) cover "${folder%/*}" && mkdir "$folder" ;; # the step `users` makes it
	*) [ ! -d "$folder" ] || cover_with_copy "$folder" ;;
	esac || exit
done
# smbd refuses a folder of its own that has other rights than it expects. The files in these belong to daemons that have ended.
[ ! -d /run/samba ] || (cd /run/samba && find . -xdev -type d -print0 | tar -c --null --no-recursion -T - -f /var/log/folders) || exit
cover /run && mkdir /run/samba && cd / || exit
[ ! -e /var/log/folders ] || tar -xp -C /run/samba -f /var/log/folders || exit

(
	smbd -F --no-process-group --debug-stdout -d 0 -s "$conf" --option='bind interfaces only=no' --option=interfaces=lo \
		--option='panic action=' --option='enable core files=no' >/run/said 2>&1
	echo "smbd has ended with $?" >/run/ended
) >/dev/null 2>&1 &
until grep -qs ' 0A 0' /proc/net/tcp /proc/net/tcp6; do
	[ ! -s /run/ended ] || { grep -Ev '^\[|Copyright|smbd version' /run/said | head -n 2; cat /run/ended; exit 1; }
	sleep 0.3
done
