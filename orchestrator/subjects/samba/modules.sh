# Adds our modules to the shares of a GFS2.
# Needs: subjects/samba/act.sh subjects/samba/look.sh

# SMB_CONF MOUNT...: under ctdb, each share in these mounts needs the module fileid, or the nodes lock different files. A share of ours also
# needs the modules whose options it has. But `vfs objects` is one list, the last one written. So each share that lacks a module gets a list
# of its own, with all that it has by smb.conf.
share_modules() { # sets $needs_fileid for add_modules
	local plain shown needs_fileid=''
	plain=$1.plain; shift
	grep -v 'vfs objects = fileid$' "$SHARES" >"$SHARES.plain"
	{ grep -v 'include = /etc/samba/orchestrate[.]' "$conf"; printf '\n[global]\n\tinclude = %s.plain\n' "$SHARES"; } >"$plain"
	shown=$(testparm -s "$plain" 2>/dev/null)
	case "$? $shown" in
	[01]' '*'[global]'*) ;; # 1: it has complaints, too
	*) # without the list two nodes may serve a share without fileid
		{ printf 'testparm does not list the shares\n'; samba_reads "$plain"; } >&2
		rm -f "$SHARES.plain" "$plain"
		return 1 ;;
	esac
	printf '# written by orchestrate whenever it starts smbd: our modules around those that smb.conf gives to each share\n'
	! grep -q 'clustering = yes$' "$SHARES" || needs_fileid=yes
	# A shell reads a pipe byte by byte, and usually no share lacks anything. So the lines that decide are read first.
	[ -z "$(printf '%s\n' "$shown" | grep -E '^\[|path = |vfs objects = |full_audit:prefix = |syncops:onmeta = ' | each_share_below add_modules "$@")" ] ||
		printf '%s\n' "$shown" | each_share_below add_modules "$@"
	rm -f "$SHARES.plain" "$plain"
}
# As `each_share_below` calls it. Samba forgets a share's options with a colon when its section begins again.
add_modules() { # SHARE MODULES OPTIONS; reads $needs_fileid
	local share="$1" modules="$2" options="$3" wanted="$2"
	case $options in *'full_audit:prefix = '*'orchestrate|'*) has_module "$wanted" full_audit || wanted="full_audit $wanted" ;; esac
	case $options in *'syncops:onmeta = no'*) has_module "$wanted" syncops || wanted="${wanted% } syncops" ;; esac
	[ -z "$needs_fileid" ] || has_module "$wanted" fileid || wanted="fileid $wanted"
	[ "$wanted" = "$modules" ] || printf '\n[%s]\n\tvfs objects = %s\n%s' "$share" "${wanted% }" "$options"
}
has_module() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac; } # LIST NAME
