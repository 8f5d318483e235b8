# Trials of what a node needs to serve again after a boot. What runs now does not show that.
# Needs: subjects/rehearsal/trials.sh

try_modules() { # MODULE...: of $next_kernel, which is empty if the node did not tell
	local module running_kernel how file
	[ -n "$next_kernel" ] || return 0
	read -r running_kernel </proc/sys/kernel/osrelease
	for module; do
		! { [ "$next_kernel" = "$running_kernel" ] && is_built_in "$module"; } || continue
		said=$(modprobe -S "$next_kernel" --show-depends "$module" 2>&1) || refuse "Linux $next_kernel has no module $module"
		while read -r how file _; do
			case $how=$file in
			insmod=*) [ -s "$file" ] || refuse "$file is missing" ;;
			install=*false | install=*true) refuse "a file in modprobe.d forbids $module" ;;
			esac
		done <<-END
		$said
		END
	done
}
is_built_in() { [ ! -e "/sys/module/$1/initstate" ] && { [ -d "/sys/module/$1" ] || grep -qw "$1" /proc/filesystems; }; } # MODULE

try_running_unit() { # NAME...: the first of a unit's names that this node knows
	local unit
	for unit; do [ $# = 1 ] || [ "$(systemctl show -p LoadState --value -- "$unit")" = not-found ] || break; done
	restarted_unit=$unit
	try_unit "$unit"
}
