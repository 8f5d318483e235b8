# Updates with apt. Its output goes to a file, because a lost connection must not end it half-way.
UPDATE_LOG=/var/log/orchestrate-updates.log UPDATE_PROGRESS=/run/orchestrate-updates REBOOT_MARK=/run/reboot-required
only=''

# needrestart would restart the supervisor that waits for apt.
limit_updates() { only=$*; export NEEDRESTART_SUSPEND=1; } # PACKAGE=VERSION..., into $only: with what these depend on

# `upgrade --with-new-pkgs` installs a new kernel, and never removes a package. A file that the owner has changed stays.
apt_upgrade() { # OPTION...
	# shellcheck disable=SC2086 # its words
	if [ -n "$only" ]; then set -- install --only-upgrade --no-remove "$@" $only; else set -- upgrade --with-new-pkgs "$@"; fi
	LC_ALL=C DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none apt-get -y -q \
		-o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
}

with_log() { # COMMAND...: prints the end of its output if it fails
	: >"$UPDATE_PROGRESS"
	"$@" >"$UPDATE_LOG" 2>&1 3>>"$UPDATE_PROGRESS" </dev/null && return
	grep -a -m 1 'No space left' "$UPDATE_LOG" # dpkg goes on with other packages after that
	grep -av '^(Reading database' "$UPDATE_LOG" | tail -n 5
	return 1
}

# DPkg::Lock::Timeout does not cover the lock of the package lists, which apt's daily job takes.
when_unlocked() { # ARGUMENT...: of apt-get, into $said. Returns 2 if another program keeps a lock for ten minutes
	for _ in $(seq 300); do
		said=$(LC_ALL=C apt-get -q "$@" 2>&1 </dev/null) && return
		case $said in *'Could not get lock'*) sleep 2 ;; *) return 1 ;; esac
	done
	return 2
}

print_complaint() { printf '%s\n' "$said" >&2; }

look_for_updates() { # PACKAGE...: also prints the installed versions of these. The last log stays
	local said
	command -v apt-get >/dev/null || return 127
	# Without that mode, apt takes a source that it cannot reach for one without updates.
	when_unlocked update -o APT::Update::Error-Mode=any || { print_complaint; return 1; }
	when_unlocked check # an installation that still runs would look like one that was broken off
	[ $? != 2 ] || { print_complaint; return 1; }
	echo '==unfinished'
	LC_ALL=C dpkg --audit
	echo '==installed'
	dpkg-query -W "$@" 2>/dev/null # it fails for a package that the node never had
	[ ! -e "$REBOOT_MARK" ] || echo '==reboot'
	echo '==simulated'
	apt_upgrade --simulate 2>&1 || [ -n "$(dpkg --audit)" ]
}

look_at_limited_updates() {
	echo '==release'
	sed -n 's/^VERSION_ID="*\([0-9.]*\).*/\1/p' /etc/os-release
	echo '==left-out'
	apt-config dump --no-empty --format '%v%n' Unattended-Upgrade::Package-Blacklist
	echo '==simulated'
	apt_upgrade --simulate 2>&1
}

download_updates() { with_log apt_upgrade --download-only -o APT::Status-Fd=3; }

install_updates() { # [reboot]: the mark comes first, so that a later run knows of the reboot if this one is interrupted
	[ -z "${1-}" ] || touch "$REBOOT_MARK"
	with_log apt_upgrade -o APT::Status-Fd=3
}

is_reboot_marked() { [ -e "$REBOOT_MARK" ]; }

update_progress() { grep -E '^(dl|pm)status:' "$UPDATE_PROGRESS" | tail -n 1; }
