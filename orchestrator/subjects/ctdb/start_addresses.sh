# Giving ctdb the addresses of cluster.toml.
# Needs: layers/act.sh subjects/ctdb/look.sh subjects/ctdb/start.sh
ADDRESSES_NOTICE='# written by orchestrate from cluster.toml'
start_addresses() { # INTERFACE ADDRESS/PREFIX...: "-": the interface whose network the address is in
	local listed
	listed=$(list_addresses "$@") && keeps_owners_addresses "$@" || return
	read_ctdb_unit && "$EVENT_SCRIPT" setup || return
	[ -e "${EVENT_SCRIPT%/*}/10.interface.script" ] || ctdb event script enable legacy 10.interface || return
	load_addresses "$listed" && ctdb enable || return
	await 60 ctdb nodestatus || { ctdb event status legacy monitor; return 1; }
	await 45 all_addresses_are_placed
}
all_addresses_are_placed() { local placed; placed=$(ctdb -X ip all) && ! printf '%s\n' "$placed" | grep '|-1|'; }

list_addresses() { # INTERFACE ADDRESS/PREFIX...: as ctdb reads them
	local wished_interface="$1" address interface; shift
	printf '%s\n' "$ADDRESSES_NOTICE"
	for address; do
		interface=$wished_interface
		[ "$interface" != - ] || interface=$(ip -o addr show to "$address" | { read -r _ found _; printf '%s' "$found"; })
		[ -n "$interface" ] || { printf 'no interface is in the network of %s: correct it, or write interface = "NAME" into [samba]\n' "$address" >&2; return 1; }
		ip link show dev "$interface" >/dev/null || return
		printf '%s %s\n' "$address" "$interface"
	done
}

keeps_owners_addresses() { # ADDRESS/PREFIX...: a file that the owner wrote has no other ones
	local address
	[ -r "$PUBLIC_ADDRESSES" ] && ! are_addresses_ours || return 0
	while read -r address _ || [ -n "$address" ]; do
		case $address in '' | '#'*) continue ;; esac
		case " $* " in *" $address "*) continue ;; esac
		printf '%s has %s: add it to the addresses in [samba], or remove it from that file\n' "$PUBLIC_ADDRESSES" "$address"
		return 1
	done <"$PUBLIC_ADDRESSES"
}
are_addresses_ours() { grep -qsxF "$ADDRESSES_NOTICE" "$PUBLIC_ADDRESSES"; }

# TEXT of the new file. `reloadips` would not notice a new prefix or interface, so it first gets only the lines that stay.
load_addresses() {
	[ -e $CTDB_RELOAD_FILE ] || [ "$(cat "$PUBLIC_ADDRESSES" 2>/dev/null)" != "$1" ] || return 0
	mkdir -p "${CTDB_RELOAD_FILE%/*}" && : >$CTDB_RELOAD_FILE || return
	if are_addresses_ours; then reload_addresses "$(grep -xF "$1" "$PUBLIC_ADDRESSES")" || return; fi
	reload_addresses "$1" && rm $CTDB_RELOAD_FILE
}
reload_addresses() { # TEXT. ctdb refuses while it moves addresses
	write_files "$PUBLIC_ADDRESSES" 0644 "$1
" && await 30 ctdb reloadips
}

forget_lost_interfaces() { # ctdb does not start while its list names a card that was renamed. `start_addresses` lists them anew
	! are_addresses_ours || [ -z "$(lost_interfaces <"$PUBLIC_ADDRESSES")" ] || write_files "$PUBLIC_ADDRESSES" 0644 "$ADDRESSES_NOTICE
"
}

forget_addresses() { # cluster.toml has none any more
	[ -e "$EVENT_SCRIPT" ] || return 0
	if are_addresses_ours; then
		! running ctdb || { reload_addresses "$ADDRESSES_NOTICE" && ctdb enable; } || return
		rm "$PUBLIC_ADDRESSES" || return
	fi
	rm -f /etc/ctdb/rc.local.d/orchestrate "$CUT_OFF".* /etc/systemd/system/smbd.service.d/orchestrate.conf || return
	rm -f /etc/ctdb/orchestrate.addresses "${EVENT_SCRIPT%/*}/10.interface.options" &&
		systemctl daemon-reload && rm "$EVENT_SCRIPT"
}
