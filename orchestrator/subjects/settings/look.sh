# What Samba needs on a node of a service, beside our files.
# Needs: node/look.sh
look_samba_settings() { # SMB_CONF GROUP GID
	say samba-lacks
	grep -qs '^[[:space:]]*include = /etc/samba/orchestrate.conf' "$1" || printf 'the line in %s that includes the shares\n' "$1"
	grep -qs "^$2:[^:]*:$3:" /etc/group || printf 'the group %s\n' "$2"
}
