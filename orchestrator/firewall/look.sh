# The rules of a node's firewall. In the same shell as node/look.sh.
# Needs: node/look.sh node/look_managers.sh
look_firewall() { # each line: which firewall has rules at all, then its rules. No table loaded: nothing filters
	say firewall
	if unit_runs firewalld; then printf 'active firewalld\n'; ip -4 route show 2>&1; fi # the routes: each interface has its zone
	tables=''
	[ -r /proc/net/ip_tables_names ] && read -r tables </proc/net/ip_tables_names # a file in /proc has no size
	if [ -n "$tables" ] && have iptables-legacy; then
		printf 'active iptables-legacy\n'; iptables-legacy -w 5 -S 2>&1
	elif [ -n "$tables" ] && have iptables; then
		printf 'active iptables\n'; iptables -S 2>&1
	fi
	if have nft; then
		if nf_tables_there; then printf 'active nft\n'; nft list ruleset 2>&1; fi
	elif [ -z "$tables" ] && have iptables && nf_tables_there; then # its rules are in nftables: no table of its own
		printf 'active iptables\n'; iptables -S 2>&1
	fi
}

nf_tables_there() { # to ask `nft` would load it; a kernel that has it built in lists no such module
	[ ! -d /sys/module/nf_tables ] || return 0
	read -r release </proc/sys/kernel/osrelease
	grep -qs '/nf_tables\.ko' "/lib/modules/$release/modules.builtin"
}
