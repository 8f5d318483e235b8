# Snapshots that a backup has left, without asking LVM. Reads only.
# Needs: drbd/look_disk.sh
find_abandoned() { # SUFFIX [RESOURCE DISK]...: prints each resource that has one
	suffix=$1; shift
	while [ $# -ge 2 ]; do
		resolve "$2"
		if [ ! -e "/run/orchestrate/backup-notes/$1/token" ] && [ -r "$sys/dm/name" ] && read -r origin <"$sys/dm/name"; then
			[ ! -e "/dev/mapper/$origin$suffix" ] || printf '%s\n' "$1"
		fi
		shift 2
	done
}
