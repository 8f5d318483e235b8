# Starting and stopping smbd, and including our shares in smb.conf.
# Needs: layers/act.sh layers/look.sh node/lease.sh subjects/samba/modules.sh subjects/setup/act.sh
samba_reads() { # FILE [yes]: yes: it is ours, so that what Samba would only ignore is wrong, too. All it says is on stderr, but for the shares
	asked testparm -s "$1"
	case $?$said in
	0*) ;;
	*"Loaded services file OK"*) ;; # its other complaints are the user's
	*) printf '%s\n' "$said"; return 1 ;;
	esac
	[ -z "${2:-}" ] || ! printf '%s\n' "$said" | grep -iE 'unknown parameter|invalid value'
}

SHARES=/etc/samba/orchestrate.conf MODULES=/etc/samba/orchestrate.modules.conf
# `new_smb_conf` and `share_modules` read $conf.
include_shares() { # SMB_CONF MOUNT...: a line at its end for each file of ours, the rest is the user's. MOUNTs: see modules.sh
	local conf="$1"; shift
	mkdir -p "${conf%/*}" && [ -e "$conf" ] || : >"$conf"
	new_smb_conf "$@" && samba_reads "$conf.test" || {
		forget_new "$conf" $MODULES; rm -f "$conf.test"
		printf 'smbd is not started with this %s\n' "$conf"
		return 1
	}
	rm -f "$conf.test"
	[ ! -e $MODULES.new ] || { sync $MODULES.new && mv $MODULES.new $MODULES; } || return
	if cmp -s "$conf" "$conf.new"; then rm -f "$conf.new"; return; fi
	sync "$conf.new" && cp -p "$conf" "$conf.before" && mv "$conf.new" "$conf" && sync "${conf%/*}"
}

new_smb_conf() { # MOUNT...: into $conf.new; and into $conf.test, which reads the new list of modules before that one is in its place
	cp -p "$conf" "$conf.new" && { cat "$conf" && included $SHARES "$conf"; } >"$conf.new" || return
	if [ $# = 0 ] && [ ! -e $MODULES ]; then cp "$conf.new" "$conf.test"; return; fi # one from a time with ctdb is emptied
	{ [ $# = 0 ] || share_modules "$conf.new" "$@"; } >$MODULES.new && included $MODULES "$conf" >>"$conf.new" || return
	{ grep -v "include = $MODULES" "$conf.new"; printf '\n[global]\n\tinclude = %s.new\n' $MODULES; } >"$conf.test"
}
included() { grep -q "^[[:space:]]*include = $1" "$2" || printf '\n[global]\n\tinclude = %s\n' "$1"; } # FILE SMB_CONF

start_samba() { include_shares "$@" && start_smbd; } # SMB_CONF MOUNT...
start_smbd() { end_unfit_smbd && service start "$(called_here smbd)" && await 20 running smbd && await 30 smbd_listens; }
stop_samba() { flush_drbd_mounts; ! smbd_hangs || kill_smbd; service stop "$(called_here smbd)"; }
end_unfit_smbd() { # one that runs, and is Failed. Its clients go to the other node first
	smbd_is_unclustered || smbd_hangs || return 0
	[ ! -e "$EVENT_SCRIPT" ] || stop_addresses
	stop_samba
}
kill_smbd() { # systemd would wait for 90 s. The processes of the clients get time to close their files
	kill -s KILL "$smbd_pid"
	await 5 smbd_has_ended >/dev/null || systemctl kill -s KILL "$(called_here smbd)"
}
smbd_has_ended() { ! running smbd; }
