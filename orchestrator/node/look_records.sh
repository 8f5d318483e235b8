# The records of services, of peers that run without their guards, and of the last drill, verify and backup. Reads only.
# Needs: layers/act.sh node/look.sh node/look_managers.sh
look_kept() { # $named: " RESOURCE:KIND:NAME ... ", the parts that cluster.toml names. Only the others are asked whether they run
	say kept
	[ ! -r $DRILL_FILE ] || { printf 'drill '; first $DRILL_FILE || echo; }
	for record in "$VERIFIED_DIR"/*; do
		case $record in *.new) continue ;; esac
		[ -r "$record" ] && { printf 'verified %s ' "${record##*/}"; first "$record" || echo; }
	done
	for record in "$LAST_DIR"/*; do
		case $record in *.new) continue ;; esac
		[ -r "$record" ] && { printf 'last %s ' "${record##*/}"; first "$record" || echo; }
	done
	for record in "$UNGUARDED_DIR"/*; do
		case $record in *.new) continue ;; esac
		[ -r "$record" ] && { printf 'unguarded '; first "$record"; }
	done
	for record in "$STARTED_DIR"/*; do
		case $record in *.new) continue ;; esac
		[ -r "$record" ] || continue
		printf 'started %s\n' "${record##*/}"
		while read -r kind part; do
			printf '%s %s\n' "$kind" "$part"
			case ${named:-} in *" ${record##*/}:$kind:$part "*) continue ;; esac
			case $kind in cluster | service | retired) continue ;; esac
			case ${named:-} in # a whole service that was taken out may have been handed over
			*" ${record##*/}:"*) ;;
			*) if unit_runs pacemaker || unit_runs drbd-reactor; then continue; fi ;;
			esac
			if part_runs "$kind" "$part" </dev/null; then printf 'running %s %s\n' "$kind" "$part"; fi
		done <"$record"
	done
}

part_runs() { # KIND NAME
	case $1 in
	address) case $(ip -o addr show to "${2%/*}" 2>/dev/null) in *" $2 "*) return 0 ;; esac ;;
	units) case $(timeout -k 1 10 systemctl show -p ActiveState -- "$2" 2>/dev/null) in *=inactive | *=failed) ;; *) return 0 ;; esac ;;
	mount) while read -r what where _; do
			case $what in /dev/drbd* | /dev/mapper/*) [ "$where" != "$2" ] || return 0 ;; esac
		done </proc/mounts ;;
	minor) [ ! -e "/sys/class/block/drbd$2" ] || return 0 ;;
	group) for volume in "/dev/$2"/*; do [ ! -e "$volume" ] || return 0; done ;;
	esac
	return 1
}
