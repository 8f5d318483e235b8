# All that asks a domain controller. Only `check` and `domain join` send it.
# Sets $membership, $smb_conf, $realm, $server_name, $dns_name and the folder $scratch for the calls that follow.
# Needs: node/lease.sh node/look.sh subjects/domain/act.sh subjects/setup/look.sh
use_domain() { # RECORD SMB_CONF REALM SERVER DNS-NAME
	membership=$1 smb_conf=$2 realm=$3 server_name=$4 dns_name=$5
	scratch=$(mktemp -d /run/orchestrate.XXXXXX) || exit
	trap 'rm -rf "$scratch"' EXIT
}

ask_controller() { # ARGUMENT... of `net ads`: as nobody, and without the pair's databases, which a standby lacks
	timeout -k 1 15 net -s /dev/null --option="realm=$realm" --option=security=ads --option='disable netbios=yes' \
		--option="private dir=$scratch" --option="lock directory=$scratch" --option="state directory=$scratch" ads "$@" </dev/null
}

look_domain() { # SERVES: yes or no
	local workgroup family said
	has_library libnss_winbind.so.2 && [ "$(grep -cE '^(passwd|group):[^#]*\bwinbind\b' /etc/nsswitch.conf)" = 2 ] && say nss
	say controller
	workgroup=$(ask_controller workgroup 2>/dev/null | sed -n 's/^Workgroup: //p')
	if [ -n "$workgroup" ]; then
		printf '%s\n' "$workgroup"
		say clock; ask_controller info -W "$workgroup" 2>/dev/null | sed -n 's/^Server time offset: //p'
		say dns; for family in ahostsv4 hosts; do timeout -k 1 15 getent -s dns "$family" "$dns_name."; done
	fi
	[ "$1" = yes ] || return 0
	say membership; [ ! -e "$membership" ] || first "$membership"
	say samba; timeout -k 1 15 testparm -s --section-name=global "$smb_conf" 2>/dev/null | tee "$scratch/settings" |
		grep -E '^	(realm|workgroup|idmap config[^=]*(backend|range)) ='
	[ -n "$workgroup" ] && grep -q '^	realm = ' "$scratch/settings" || return 0
	said=$(timeout -k 1 30 net -s "$smb_conf" ads testjoin 2>&1 </dev/null) || { say distrust; printf '%s\n' "${said:-no answer in time}"; }
}

# Sets $workgroup, $domain_ids and $other_ids for the calls that follow.
use_member_settings() { # WORKGROUP IDS OTHER-IDS: for `as_member`, while the running Samba keeps its own
	workgroup=$1 domain_ids=$2 other_ids=$3
	{ printf '[global]\ninclude = %s\n[global]\n' "$smb_conf" && member_settings; } >"$scratch/smb.conf" || exit
}
as_member() { PASSWD=${password:-} net -s "$scratch/smb.conf" ads "$@" </dev/null; } # only root can read a process's environment

# USER REUSES [OPTION]: the password comes on stdin. A join takes an account of the same name from the machine that has it.
# `as_member` reads it from $password.
join_domain() {
	local joiner reuses found
	IFS= read -r password
	joiner=$1 reuses=$2; shift 2
	if [ "$reuses" = no ]; then
		found=$(as_member search "(sAMAccountName=$server_name\$)" distinguishedName --user="$joiner") || { printf '%s\n' "$found"; exit 1; }
		case $found in *distinguishedName:*) say taken; printf '%s\n' "${found##*distinguishedName: }"; exit 0 ;; esac
	fi
	as_member join --user="$joiner" --no-dns-updates "dnshostname=$dns_name" "$@" || exit # it would register the node's own addresses
}

record_membership() {
	printf '%s\n' "$realm $workgroup $server_name $domain_ids $other_ids" >"$membership.new" && chmod 644 "$membership.new" &&
		sync "$membership.new" && mv "$membership.new" "$membership" && sync "${membership%/*}" || exit
}

register_name() { # ADDRESS...: as the machine, which can then change the record again
	local said
	said=$(as_member dns register -P "$dns_name" "$@" 2>&1) || { say unregistered; printf '%s\n' "$said"; }
}

outdate_domain_layer() { # so that `up` starts it anew, which restarts Samba
	[ ! -e $DOMAIN_SETTINGS_FILE ] || printf '# outdated by a join\n' >>$DOMAIN_SETTINGS_FILE
	rm -f "$PREPARED_DIR"/domain "$PREPARED_DIR"/domain.*
}
