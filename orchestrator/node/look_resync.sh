# One reading of what may limit the resync of a volume. Reads only.
# Needs: drbd/look.sh drbd/look_disk.sh drbd/look_generation.sh node/look.sh
look_resync() { # NAME MINOR DISK PORTS: a filter as `ss` takes it
	which_generation
	resolve "$3"
	say disk-counters
	first "$sys/stat"
	say device-counters
	first "/sys/class/block/drbd$2/stat"
	say sockets
	! have ss || ss -tnH state established "$4"
	say settings
	$setup show --show-defaults "$1"
	glance "$1"
}
