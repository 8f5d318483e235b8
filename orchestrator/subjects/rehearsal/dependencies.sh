# What a service depends on, as lines "NAME<tab>TEXT", to be compared with the node that serves.
# Needs: subjects/rehearsal/trials.sh subjects/service/look.sh subjects/service/look_mount.sh

print_files() { # FILE...: without comments. Our own files are compared with cluster.toml, and a replicated one is the same
	local file
	for file; do
		shift
		case $file in */orchestrate*) ;; *) [ ! -f "$file" ] || leads_into_mount "$file" || set -- "$@" "$file" ;; esac
	done
	awk '{ $1 = $1 } NF && !/^[#;]/ { name = FILENAME; sub(/^\/lib\//, "/usr/lib/", name); print name "\t" $0 }' "$@" /dev/null
}

# shellcheck disable=SC2046 # lists of units and of files
print_unit_files() { # UNIT...: also of the services that they require
	set -- "$@" $(systemctl show -p Requires --value -- "$@" | tr ' ' '\n' | grep '[.]service$')
	print_files $(files_of_units "$@")
}
files_of_units() { systemctl show -p FragmentPath,DropInPaths,EnvironmentFiles --value -- "$@" | tr ' ' '\n' | grep '^/' | sort -u; } # UNIT...

# shellcheck disable=SC2046,SC2086 # lists of files
print_files_changed_since_start() { # UNIT...: systemd makes a link for each one when it starts it
	local unit started files
	for unit; do
		started=/run/systemd/units/invocation:$unit
		[ -L "$started" ] && files=$(files_of_units "$unit") && [ -n "$files" ] || continue
		files=$(find $files -maxdepth 0 -cnewer "$started" 2>/dev/null)
		[ -z "$files" ] || print_files $files
	done
}

print_folders_above() { # MOUNT: those that are not open to all users
	real_place "$1"
	set -- /
	while place=${place%/*} && [ -n "$place" ]; do set -- "$@" "$place"; done
	find "$@" -maxdepth 0 ! -perm -111 -printf 'the rights of %p\t%m %u %g\n'
}

print_samba_files() { print_files "$1" /etc/nsswitch.conf /etc/pam.d/samba /etc/krb5.conf; } # SMB_CONF
print_nfs_files() { print_files /etc/exports /etc/exports.d/*.exports /etc/nfs.conf /etc/nfs.conf.d/*.conf /etc/hosts.deny; }

# ADDRESS INTERFACE PORT|PORT...: of the firewall, policies and rules for the service. Bans of single hosts come and go.
print_network() {
	local flags name
	link_of "$1" "$2" || return 0
	read -r flags <"/sys/class/net/$device/flags"
	printf 'ARP on its interface\t%s\n' $((flags & 0x80))
	for name in arp_ignore arp_filter; do
		for flags in all "$device"; do setting_is "ipv4/conf/$flags/$name" 0 || printf 'the sysctl %s\t%s\n' $name "$setting"; done
	done
	ip route show | awk '$1 == "default" && !seen++ { print "the default route\t" } /^(blackhole|unreachable|prohibit)/ { print "the routes\t" $1, $2 }'
	{
		[ ! -e /proc/net/ip_tables_names ] || iptables-legacy-save
		[ ! -d /sys/module/nf_tables ] || nft -sn list ruleset || iptables-save
	} 2>/dev/null | awk -v address="$1" -v ports="[ ,:]($3)([ ,:]|\$)" '
		/^#|f2b|FORWARD|DOCKER|hook forward/ { next }
		{ gsub(/\[[0-9]+:[0-9]+\]/, ""); gsub(/(-[io]|[io]if(name)?) [^ ]+/, ""); $1 = $1 }
		index($0, address) || $0 ~ ports || /DROP|REJECT|drop|reject/ && !/port |ports |\/32|[sd]addr/ { print "the firewall\t" $0 }'
}
