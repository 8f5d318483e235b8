# The steps that prepare a blank server. After look.sh and growth/steps.sh.
# The output goes to a file, because a lost connection must not end the package manager half-way.
install_packages() { # PACKAGE...: "A|B" is A if apt knows it, and else B
	run_package_manager "$@" >/var/log/orchestrate-packages.log 2>&1 && return
	tail -n 6 /var/log/orchestrate-packages.log
	return 1
}

run_package_manager() {
	local package
	if have apt-get; then
		apt-get update -qq # one source that fails, such as the installer's DVD, need not have any of these packages
		for package; do
			case $package in *'|'*) apt-cache show "${package%|*}" >/dev/null 2>&1 && package=${package%|*} ;; esac
			shift; set -- "$@" "${package#*|}"
		done
		DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-remove \
			-o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
	elif have dnf; then dnf install -y -q "$@"
	else zypper --non-interactive --quiet install "$@"; fi
}

allow_sudo() { # USER: sudo ignores a file with a dot in its name, so the new one is checked before it counts
	local rules
	rules=/etc/sudoers.d/orchestrate
	{ [ ! -e $rules ] || copy $rules; printf '"%s" ALL=(root) NOPASSWD: ALL\n' "$1"; } >$rules.new &&
		chmod 440 $rules.new && visudo -cqf $rules.new && sync $rules.new && mv $rules.new $rules && sync ${rules%/*}
}

make_volume() { # DISK GROUP NAME KIB: the volume gets its name only when it is blank
	local used
	if ! is_unfinished "$1" "$2"; then
		used=$(why_disk_is_used "$1")
		[ -z "$used" ] || { printf '%s %s\n' "$1" "$used"; return 76; }
		vgcreate -q --addtag "$UNFINISHED" "$2" "$1" || return
	fi
	lvchange -q -ay "$2/$3-new" 2>/dev/null || lvcreate -q -y -L "$4k" -n "$3-new" "$2" || return
	wipefs -a -q "/dev/$2/$3-new" && zero_samples "/dev/$2/$3-new" && lvrename -q "$2" "$3-new" "$3" && vgchange -q --deltag "$UNFINISHED" "$2"
}
