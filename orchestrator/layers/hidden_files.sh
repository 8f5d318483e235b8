# What lies below a mount, for `check`. Reads no file of the mount, which may be frozen.
# Needs: layers/look.sh node/look.sh subjects/service/look_mount.sh
look_hidden_files() { # MOUNT
	real_place "$1"
	mounted_at "$place" || { look_mount_point "$1" "$place"; return; }
	have unshare || return 0
	# A bind mount leaves out the mounts below its folder. It goes onto /sys, which every node has, in a namespace of its own.
	# shellcheck disable=SC2016 # another shell reads these variables
	list_files "$1" "$place" unshare -m --propagation private timeout -k 1 10 sh -c 'mount -n --bind "$1" /sys && shift && exec find "$@"' \
		sh "${place%/*}/" "/sys/${place##*/}"
}
