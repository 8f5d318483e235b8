# The steps that prepare a blank server.
# The output goes to a file, because a lost connection must not end the package manager half-way.
# Needs: node/look.sh subjects/preparation/look.sh
install_packages() { # UNITS PACKAGE...: none of UNITS is to start. "A|B" is A if apt knows it, and else B. Sets $optional
	local optional='smartmontools nvme-cli systemd-timesyncd'
	run_package_manager "$@" >/var/log/orchestrate-packages.log 2>&1 && return
	tail -n 6 /var/log/orchestrate-packages.log
	return 1
}

run_package_manager() {
	local units="$1"; shift
	if have apt-get; then install_with_apt "$units" "$@"
	elif have dnf; then dnf install -y -q "$@"
	else zypper --non-interactive --quiet install "$@"; fi
}

install_with_apt() { # as install_packages. After a power cut the units are there, so only the record knows which are new
	local package unit new_units='' finishes='' code
	apt-get check -qq -o DPkg::Lock::Timeout=600 # only to wait for an installation that still runs
	if is_broken_off; then finishes=yes; { read -r _; read -r new_units; } <"$INSTALLING_FILE"; fi
	for unit in $1; do [ -e "$UNIT_FOLDER/$unit.service" ] || new_units="$new_units $unit"; done
	shift
	apt-get update -qq # one source that fails, such as the installer's DVD, need not have any of these packages
	if [ -n "$finishes" ]; then without_starting "$new_units" finish_installation || return; fi
	# If the owner's own installation was broken off, apt says so, and no record makes it ours.
	if [ -z "$(dpkg --audit)" ]; then
		mkdir -p "${INSTALLING_FILE%/*}" && printf '%s\n' "$*" "$new_units" >"$INSTALLING_FILE" &&
			sync "$INSTALLING_FILE" "${INSTALLING_FILE%/*}" || return
	fi
	for package; do
		case $package in *'|'*) apt-cache show "${package%|*}" >/dev/null 2>&1 && package=${package%|*} ;; esac
		shift; set -- "$@" "${package#*|}"
	done
	without_starting "$new_units" apt_install "$@"
	code=$?
	[ $code != 0 ] || install_optional_packages
	is_broken_off || rm -f "$INSTALLING_FILE"
	return $code
}

# A pair serves without these, and `check` names a node that lacks them. apt refuses to remove another time service.
install_optional_packages() {
	local package
	for package in ${optional:-}; do
		case $package in
		smartmontools) ! have smartctl ;;
		nvme-cli) [ -e /dev/nvme0 ] && ! have nvme ;;
		*) ! { have chronyd || have ntpd || [ -e "$UNIT_FOLDER/systemd-timesyncd.service" ]; } ;;
		esac && apt-cache show "$package" >/dev/null 2>&1 || continue
		apt_install "$package" || printf '%s is not installed, and is not needed to serve\n' "$package"
	done
}

apt_install() {
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-remove \
		-o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
}

finish_installation() { # dpkg fails if a package was not unpacked, which apt then makes up for. apt refuses to go first
	DEBIAN_FRONTEND=noninteractive dpkg --force-confold --configure -a
	apt_install --fix-broken
}

# Debian starts a new daemon at once, with the package's settings: a cluster of one node, and an nmbd that nothing would stop.
# A daemon that was there before keeps its restart after an upgrade, and the owner's own policy stays in force.
START_POLICY=/usr/sbin/policy-rc.d UNIT_FOLDER=/lib/systemd/system
# shellcheck disable=SC2016 # the policy's own shell reads these variables
OUR_START_POLICY='#!/bin/sh
# Written by orchestrate for one run of apt-get. It has no effect on any other run, and may be removed.
for word; do case " $ORCHESTRATE_NEW_UNITS " in *" ${word%.service} "*) exit 101 ;; esac; done'
without_starting() { # NEW-UNITS COMMAND...
	local new_units="$1" code
	shift
	if [ -e "$START_POLICY" ] && [ "$(cat "$START_POLICY")" != "$OUR_START_POLICY" ]; then "$@"; return; fi
	printf '%s\n' "$OUR_START_POLICY" >"$START_POLICY.new" && chmod 755 "$START_POLICY.new" && sync "$START_POLICY.new" &&
		mv "$START_POLICY.new" "$START_POLICY" || return
	(export ORCHESTRATE_NEW_UNITS="$new_units"; "$@")
	code=$?
	rm "$START_POLICY"
	return $code
}
