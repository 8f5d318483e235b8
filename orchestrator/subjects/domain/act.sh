# Gives Samba the settings of a domain member, if the pair has joined.
# Needs: layers/act.sh layers/look.sh node/lease.sh node/look.sh subjects/users/server_folder.sh
start_domain() { # RECORD DNS-NAME ADDRESS
	local record realm workgroup domain_ids other_ids smbd_unit
	[ -e "$1" ] || { rm -f $DOMAIN_SETTINGS_FILE; return; }
	record=$(read_server_file "$1") || { printf '%s\n' "$record"; return 1; }
	read -r realm workgroup _ domain_ids other_ids _ <<-END
		$record
	END
	[ -n "$other_ids" ] || { printf '%s is damaged\n' "$1"; return 1; }
	know_own_name "$2" "$3" || printf '/etc/hosts cannot be changed, so logins are slow while DNS is silent\n'
	[ ! -e $DOMAIN_SETTINGS_FILE ] || [ "$(member_settings)" != "$(copy $DOMAIN_SETTINGS_FILE)" ] || return 0
	! running winbind || service stop winbind || return
	running smbd || { write_member_settings; return; }
	smbd_unit=$(called_here smbd) # just after the join. The daemons choose their role only when they start
	service stop "$smbd_unit" && write_member_settings && service start "$smbd_unit" && service start winbind
}
write_member_settings() { { [ -d "$RUN" ] || mkdir -p "$RUN"; } && member_settings >$DOMAIN_SETTINGS_FILE; }

# With `offline logon`, winbind keeps its cache when it starts. Otherwise no login works after a take-over without a controller, not even
# a local one. A keytab would lie on one node only.
member_settings() { # of $realm, $workgroup, $domain_ids and $other_ids
	printf '%s\n' 'server role = member server' 'security = ads' "realm = $realm" "workgroup = $workgroup" \
		"idmap config $workgroup : backend = rid" "idmap config $workgroup : range = $domain_ids" \
		'idmap config * : backend = tdb' "idmap config * : range = $other_ids" \
		'winbind offline logon = yes' 'kerberos method = secrets only'
}

know_own_name() { # DNS-NAME ADDRESS: smbd looks its name up at each Kerberos login, and would wait for a DNS server that is off
	local hosts_mark hosts_file
	hosts_mark='# orchestrate: [domain]'
	! grep -qxF "$2 $1 $hosts_mark" /etc/hosts || return 0
	hosts_file=$(readlink -f /etc/hosts) && cp -a "$hosts_file" "$hosts_file.new" &&
		awk -v mark="$hosts_mark" -v own="$2 $1" '!index($0, mark); END { print own, mark }' "$hosts_file" >"$hosts_file.new" &&
		sync "$hosts_file.new" && mv "$hosts_file.new" "$hosts_file"
}
