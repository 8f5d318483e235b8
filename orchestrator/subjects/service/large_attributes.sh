# ext4 keeps all attributes of a file in one block, unless it has the feature ea_inode. Samba stores ACLs and streams as attributes.
# Needs: node/look.sh
lacks_large_attributes() { # DEVICE. Of its superblock: the sign of ext4, and the features extent (64) and ea_inode (1024)
	local features
	# shellcheck disable=SC2046 # several words
	set -- $(timeout -k 1 5 od -An -v -tu2 -j 1080 -N 42 "$1" 2>/dev/null)
	[ $# = 21 ] && [ "$1" = 61267 ] && shift 20 && features=$1 && [ $((features / 64 % 2))$((features / 1024 % 2)) = 10 ]
}

# DEVICE FUNCTION ARGUMENT...: after this call, which leaves DEVICE unmounted. The kernel reads the feature only when it mounts.
# No step fails for it, and `check` names a file system that still lacks it.
with_large_attributes() {
	local attributes_device="$1"
	shift
	"$@" || return
	! have tune2fs || ! lacks_large_attributes "$attributes_device" || timeout -k 1 20 tune2fs -O ea_inode "$attributes_device"
	return 0
}
