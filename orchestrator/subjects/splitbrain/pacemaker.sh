# Keeping Pacemaker away from DRBD while a split brain is ended.
# Needs: drbd/steps.sh node/lease.sh
cib_is_written() { # a look reads the file that Pacemaker writes a moment after each change
	local newest epoch
	while newest=$(cibadmin --query --no-children); do
		epoch=${newest#* epoch=\"}
		read -r newest </var/lib/pacemaker/cib/cib.xml
		case $newest in *" epoch=\"${epoch%%\"*}\""*) return 0 ;; esac
		sleep 0.2
	done
	return 1
}

pause_pacemaker() { # NAME CALLED: it neither starts, stops nor monitors DRBD; what depends on DRBD runs on, and is monitored
	local monitors
	# That it was us is written down first: who finds it paused has to know.
	write_mark "$PAUSED_DIR/$1" "$2" || return
	crm_resource --resource "$2" --meta --set-parameter maintenance --parameter-value true || return
	monitors="//lrm_resource[@id='$2' or starts-with(@id,'$2:')]/lrm_rsc_op[@operation='monitor' and @interval!='0']"
	# A monitor that still runs would call what we do a failure.
	while cibadmin --query --xpath "$monitors" >/dev/null 2>&1; do sleep 0.5; done
	cib_is_written
}

resume_pacemaker() { # NAME CALLED MINOR: a side that is down would be a failure, unless Pacemaker knows that before
	local code
	link_now "$1" "$3"
	case $seen in
	*" ro:"*|*"exists resource"*) ;;
	*) crm_resource --refresh --resource "$2" --node "$(crm_node --name)" || return ;;
	esac
	crm_resource --resource "$2" --meta --delete-parameter maintenance
	code=$?
	case $code in 0 | 105) ;; *) return $code ;; esac # 105, no such object: the other node has just taken it away
	cib_is_written || return
	remove_record "$PAUSED_DIR/$1"
}
