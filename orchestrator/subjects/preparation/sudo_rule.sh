# The line that lets the owner's login use sudo without a password. Its quotes tell it from one that the owner has written.
SUDO_RULES=/etc/sudoers.d/orchestrate

sudo_rule() { printf '"%s" ALL=(root) NOPASSWD: ALL\n' "$1"; } # USER
has_sudo_rule() { grep -qsxF "$(sudo_rule "$1")" $SUDO_RULES; } # USER

# sudo ignores a file with a dot in its name, so the new one is checked before it counts.
replace_sudo_rules() { # FILE: with the text of stdin
	cat >"$1.new" && chmod 440 "$1.new" && visudo -cqf "$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"
}

allow_sudo() { { [ ! -e $SUDO_RULES ] || copy $SUDO_RULES; sudo_rule "$1"; } | replace_sudo_rules $SUDO_RULES; } # USER

remove_sudo_rule() { # USER
	local others
	has_sudo_rule "$1" || return 0
	others=$(grep -vxF "$(sudo_rule "$1")" $SUDO_RULES)
	case $? in 0) printf '%s\n' "$others" | replace_sudo_rules $SUDO_RULES ;; 1) rm $SUDO_RULES ;; *) false ;; esac
}
