# What the node's own drbdadm makes of its files: every resource, wherever it is written. In the same shell as look.sh.
# Needs: node/look.sh
look_definitions() { # NAME MINOR DISK PORT ZEROS...: the arguments of `look`
	peers=' ' own_peer=${peer_id:-0}
	[ $# -gt 0 ] && [ $old = no ] && have "$adm" || return 0
	definitions=$($adm dump 2>/dev/null) || {
		say unreadable # its words, but for those about versions
		DRBD_DONT_WARN_ON_VERSION_MISMATCH=1 $adm dump 2>&1 >/dev/null
		definitions=$($adm --dry-run dump 2>/dev/null) || return 0 # right files, but this node lacks its address: a dry run does not ask for it
	}
	say definitions
	printf '%s\n' "$definitions"
	say links # LVM's and udev's names of a disk: two names may be one disk
	seen=" $* " resource='' host='' place='' elsewhere=''
	read -r here </proc/sys/kernel/hostname
	while read -r word value rest; do
		value=${value%;}
		case $word in
		'#') case $value in defined) place=${rest#at } ;; esac ;;
		resource)
			resource=$value file=${place%:*} place=''
			case $seen in *" $value "*) [ "${file:-own}" = own ] || [ "$file" = "/etc/drbd.d/$value.res" ] || elsewhere="$elsewhere $value=$file" ;; esac ;;
		on) case $value in "${here%%.*}" | "$here".*) host=$here ;; *) host=$value ;; esac ;; # 9 also takes a name without its domain
		node-id) [ "$host" = "$here" ] || peers="$peers$resource=$value " ;; # only 9 has them
		disk)
			if [ "$value$host" != "none$here" ] && [ "$value" = none ]; then peers=${peers% } peers="${peers% *} " host=$here; fi # it only votes
			[ -L "$value" ] || continue
			case $seen in *" $value "*) continue ;; esac
			seen="$seen$value "
			printf '%s ' "$value"; readlink -f "$value" ;;
		esac
	done <<-EOF
	$definitions
	EOF
	for found in $elsewhere; do say source "${found%%=*}"; copy "${found#*=}"; done
}

peer_of() { # NAME: into $peer_id the other node's number, by which 9's metadata names it: the definition's, or else ours
	peer_id=$own_peer
	case $peers in *" $1="*) peer_id=${peers##*" $1="} peer_id=${peer_id%% *} ;; esac
}
