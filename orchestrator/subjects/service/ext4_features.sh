# Features that ext4 can get only while it is not mounted.
# Needs: node/look.sh

# ext4 keeps all attributes of a file in one block, unless it has the feature ea_inode. Samba stores ACLs and streams as attributes.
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

# DEVICE FUNCTION ARGUMENT...: the same for the feature quota. tune2fs reads each inode for it, and sets the feature last.
# A kernel without the module could not mount that file system any more.
with_quota_feature() {
	local quota_device="$1" features
	shift
	"$@" || return
	features=$(LC_ALL=C tune2fs -l "$quota_device" 2>/dev/null | grep '^Filesystem features:') || return 0 # it is no ext4
	case "$features " in *' quota '*) return 0 ;; esac
	! modprobe -q quota_v2 || timeout -k 1 100 tune2fs -Q usrquota "$quota_device"
	return 0
}
