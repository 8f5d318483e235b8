"""How a client mounts the share without a cache, and how a node mounts a snapshot of its own pool."""

from tests.lab import working_day_support as day

MOUNT = "mount --mkdir -t cifs -o user=anna,password=her-word,cache=none,nolease,nosharesock //10.99.0.50/files"
HOW_TO_MOUNT = {
    day.BOTH_SERVE: "-t gfs2 -o offset=1048576,lockproto=lock_nolock,locktable=seen:files",
    day.ONE_SERVES: "-t ext4",
}
