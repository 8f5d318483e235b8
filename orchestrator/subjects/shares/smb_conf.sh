# What the owner's smb.conf must not do to described shares.
STOCK_SMB_CONF=/usr/share/samba/smb.conf

# SMB_CONF: Debian's offers the homes and printers of one node. It also takes an unknown user for a guest, so that Windows asks for no password.
# And it opens a PAM session for each client, which makes up most of a login, and of a stop of smbd.
# These lines become comments, but only in a file that its owner has never changed.
tidy_stock_smb_conf() {
	[ -r $STOCK_SMB_CONF ] && [ -r "$1" ] && [ "$(without_includes "$1")" = "$(without_includes $STOCK_SMB_CONF)" ] || return 0
	cp -p "$1" "$1.new" &&
		sed -e '/^\[homes\]/,/^\[global\]/{/^\[global\]/!s/^[^#;]/;&/}' -e 's/^ *map to guest/;&/' -e 's/^ *obey pam restrictions/;&/' "$1" >"$1.new" &&
		sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"
}
after_tidying() { tidy_stock_smb_conf "$1" && shift && "$@"; } # SMB_CONF FUNCTION ARGUMENT...
without_includes() { grep -vxE '\[global\]|	include = /etc/samba/orchestrate[.].*|' "$1"; } # FILE

has_none_of_our_shares() { # SMB_CONF HEADS: Samba would merge two sections of one name, and the old options would stay in force
	local twice
	[ -s "$1" ] && twice=$(sed 's/^[[:space:]]*//; s/\].*/]/' "$1" | grep -ixF -e "$2") || return 0
	printf '%s has the share %s, too. Delete it there, and write its folder as "path" in cluster.toml\n' "$1" "$twice"
	return 1
}
