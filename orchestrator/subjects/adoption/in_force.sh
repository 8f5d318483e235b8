# What a node runs with, as far as cluster.toml may leave it out. Reads only.
# Needs: drbd/look_generation.sh node/look.sh
in_force() { # SHARES_CONF RESOURCE...
	local name file
	which_generation
	say shares
	[ ! -e "$1" ] || cat "$1" || return
	shift
	for name; do
		say file "$name"
		[ ! -e "/etc/drbd.d/$name.res" ] || cat "/etc/drbd.d/$name.res" || return
		have "$adm" || continue
		say dump "$name"
		$adm dump "$name" 2>/dev/null
		say connection "$name" # nothing if the kernel does not have the resource
		$adm cstate "$name" 2>/dev/null
	done
	return 0
}
