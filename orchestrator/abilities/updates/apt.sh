# Updates with apt. Its output goes to a file, because a lost connection must not end it half-way.
UPDATE_LOG=/var/log/orchestrate-updates.log UPDATE_PROGRESS=/run/orchestrate-updates REBOOT_MARK=/run/reboot-required

# `upgrade --with-new-pkgs` installs a new kernel, and never removes a package. A file that the owner has changed stays.
apt_upgrade() { # OPTION...
	LC_ALL=C DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none apt-get upgrade --with-new-pkgs -y -q \
		-o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
}

with_log() { # COMMAND...: prints the end of its output if it fails
	: >"$UPDATE_PROGRESS"
	"$@" >"$UPDATE_LOG" 2>&1 3>>"$UPDATE_PROGRESS" </dev/null && return
	tail -n 6 "$UPDATE_LOG"
	return 1
}

look_for_updates() { # PACKAGE...: also prints the installed versions of these
	command -v apt-get >/dev/null || return 127
	# Without that mode, apt takes a source that it cannot reach for one without updates.
	with_log env LC_ALL=C apt-get update -q -o APT::Update::Error-Mode=any || return
	echo '==unfinished'
	LC_ALL=C dpkg --audit
	echo '==installed'
	dpkg-query -W "$@" 2>/dev/null # it fails for a package that the node never had
	[ ! -e "$REBOOT_MARK" ] || echo '==reboot'
	echo '==simulated'
	apt_upgrade --simulate 2>&1 || [ -n "$(dpkg --audit)" ]
}

download_updates() { with_log apt_upgrade --download-only -o APT::Status-Fd=3; }

install_updates() { # [reboot]: the mark comes first, so that a later run knows of the reboot if this one is interrupted
	[ -z "${1-}" ] || touch "$REBOOT_MARK"
	with_log apt_upgrade -o APT::Status-Fd=3
}

is_reboot_marked() { [ -e "$REBOOT_MARK" ]; }

update_progress() { grep -E '^(dl|pm)status:' "$UPDATE_PROGRESS" | tail -n 1; }
