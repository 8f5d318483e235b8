# The quorum and fencing that the kernel runs with. DRBD sends no event when they change. Reads only.
# Needs: drbd/look_generation.sh
guards_sign() { # adds to $sign
	[ -r /proc/drbd ] || return 0 # `drbdsetup` would load the module
	which_generation
	[ $old = no ] || return 0
	shown=$(exec $setup show)
	while read -r name value _; do
		case $name in quorum | on-no-quorum | fencing) sign=$sign$value ;; resource) sign="$sign|" ;; esac
	done <<-END
	$shown
	END
}
