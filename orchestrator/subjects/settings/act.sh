# Gives a node of a service what Samba needs there.
# Needs: layers/act.sh layers/look.sh node/look.sh subjects/samba/act.sh subjects/setup/act.sh subjects/shares/group.sh subjects/shares/smb_conf.sh
write_samba_settings() { # SMB_CONF GROUP GID HEADS WINBIND-IS-A-UNIT [PATH MODE CONTENT]...
	local smb_conf
	have testparm || { printf 'Samba is not installed\n'; return 1; } # its package would find an smb.conf, and ask about it
	smb_conf=$1
	has_none_of_our_shares "$1" "$4" && make_shares_group "$2" "$3" && stop_samba_helpers "$5" &&
		shift 5 && write_files "$@" && include_shares "$smb_conf"
}

# WINBIND-IS-A-UNIT. Debian starts nmbd and winbind on each node, and every login asks winbind. With the pair's settings it would hang on a node
# without the mount, and hold the mount on the other one. So both stop before a node first gets these settings. The service starts those that it names.
stop_samba_helpers() {
	local helper
	! grep -qs '^[[:space:]]*state directory' /etc/samba/orchestrate.conf || return 0
	if [ "$1" = no ] && running winbind && testparm -s "$smb_conf" 2>&1 | grep -q ROLE_DOMAIN_MEMBER; then
		printf 'this node is a member of a domain, so winbind has to move with Samba. Add "winbind" to the units of the service, after "smbd"\n'
		return 1
	fi
	for helper in winbind nmbd; do ! running $helper || service stop "$(called_here $helper)" || return; done
}
