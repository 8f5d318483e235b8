# The quorum and fencing that the kernel runs with. DRBD sends no event when they change. After look.sh. Reads only.
look_guards() {
	which_generation
	[ -r /proc/drbd ] && [ $old = no ] || return 0 # `drbdsetup` would load the module
	$setup show | while read -r name value _; do
		case $name in quorum | on-no-quorum | fencing) printf '%s' "$value" ;; resource) printf '|' ;; esac
	done
}
