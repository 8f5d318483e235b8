# Reads and writes the settings that close Samba to strangers.
# Needs: node/lease.sh
show_samba_settings() { # SMB_CONF OURS
	command -v testparm >/dev/null && [ -r "$1" ] || return 0
	echo '==effective'
	testparm -s "$1" 2>/dev/null # it also fails for a folder that only the serving node has, but prints the settings
	! testparm -s --parameter-name='smb3 directory leases' /dev/null >/dev/null 2>&1 || echo '==directory-leases'
	echo '==own' && cat "$1" || return
	[ ! -r "$2" ] || { printf '\n==ours\n' && cat "$2"; } || return
	! grep -qsE '^([^:]*:){7}[0-9]{2,}:' /etc/shadow || printf '\n==accounts-expire\n'
}

write_closed_conf() { # OURS TEXT: a client that is connected keeps what it has agreed on
	printf '%s' "$2" >"$1.new" && chmod 644 "$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}" || return
	[ ! -e /run/samba/smbd.pid ] && [ ! -e /run/smbd.pid ] || smbcontrol smbd reload-config
}
