# Trials of a service's units, which cannot really start without their data.
# Needs: subjects/rehearsal/trials.sh
LEAST_MEMORY_KIB=32768

try_memory() {
	local name kib free=0
	while read -r name kib _; do
		case $name in MemAvailable: | SwapFree:) free=$((free + kib)) ;; esac
		[ $free -lt $LEAST_MEMORY_KIB ] || return 0
	done </proc/meminfo
	refuse "$((free / 1024)) MiB are available"
}

try_systemd() { # a oneshot is waited for without D-Bus
	systemd-run -q --collect --service-type=oneshot --description='orchestrate: tries whether a unit can start' /bin/true
}

try_ports() { # PORT...
	local port
	have ss || return 0
	for port; do shift; set -- "$@" or sport = ":$port"; done
	shift
	! ss -Hltnp "$@" | awk '$4 ~ /^(0\.0\.0\.0|\*|\[::\]):/ { print $4, "is taken", $6; found = 1 } END { exit !found }'
}

# -- any unit ----------------------------------------------------------------------------------------------------------

tried_units=' ' restarted_unit=''
try_unit() { # UNIT, and those that it requires, unless they run. $restarted_unit is tried although it runs
	local shown key value required='' unit
	case $tried_units in *" $1 "*) return 0 ;; esac
	tried_units="$tried_units$1 "
	shown=$(systemctl show -p LoadState,ActiveState,Requires,Requisite,BindsTo,ExecCondition,ExecStartPre,ExecStart,ExecStartPost \
		-p User,Group,DynamicUser,EnvironmentFiles,WorkingDirectory,RootDirectory,RootImage,Where -- "$1") || return
	case $shown in *RootDirectory=/* | *RootImage=/*) return 0 ;; *ActiveState=active*) [ "$1" = "$restarted_unit" ] || return 0 ;; esac
	while IFS='=' read -r key value; do
		case $key=$value in
		*= | LoadState=loaded | *ignore_errors=yes*) ;;
		Where=*) ! leads_into_mount "$value" || return 0 ;;
		LoadState=*) refuse "$1 is $value" ;;
		Requires=* | Requisite=* | BindsTo=*) required="$required $value" ;;
		Exec*) value=${value#*path=}; need_runnable "${value%% ;*}" ;;
		EnvironmentFiles=* | WorkingDirectory=/*) need_path "${value% (*}" ;;
		User=*[!0-9]*) need_account passwd "$value" "$shown" ;;
		Group=*[!0-9]*) need_account group "$value" "$shown" ;;
		esac
	done <<-END
	$shown
	END
	for unit in $required; do
		case $unit in *.service | *.socket | proc-*.mount) try_unit "$unit" || return ;; esac # a mount may be the service's own
	done
}

need_path() { case $1 in /run/* | *'*'*) ;; *) [ -e "$1" ] || leads_into_mount "$1" || refuse "$1 is missing" ;; esac; }
need_account() { case $3 in *DynamicUser=yes*) ;; *) getent "$1" "$2" >/dev/null || refuse "$2 is not in /etc/$1" ;; esac; }

need_runnable() { # PROGRAM
	case $1 in /bin/sh) return ;; /*) ! leads_into_mount "$1" || return 0 ;; esac
	need_programs "$1"
	case $1 in /usr/*bin/* | /*bin/*) need_libraries "$1" ;; esac
}
need_libraries() { # FILE. A program outside the system's folders may get its libraries' place from its unit
	case $1 in /opt/* | /usr/local/*) return ;; esac
	said=$(ldd "$1" 2>&1 | grep -E '=> not found|error while loading|version .* not found') || return 0
	refuse "$1: $said"
}

# -- Samba and NFS -----------------------------------------------------------------------------------------------------

try_samba_settings() { # SMB_CONF
	local modules module
	! leads_into_mount "$1" || return 0
	said=$(testparm -s "$1" 2>&1) # it also fails for a folder that is in the mount
	case $said in *'Loaded services file OK'*) ;; *) refuse "$said" ;; esac
	modules=$(smbd -b | sed -n 's/^ *MODULESDIR: //p')
	for module in $(printf '%s\n' "$said" | sed -n 's/^	vfs objects = //p' | tr ', ' '\n' | sort -u); do
		[ -e "$modules/vfs/${module%%:*}.so" ] || [ -e "$module" ] || smbd -b | grep -qw "vfs_$module" ||
			refuse "Samba's module $module is missing in $modules/vfs"
	done
}

# SMB_CONF MOUNT: a real smbd starts, without a network, with an empty mount, and on copies of its folders.
try_smbd() {
	local conf="$1" top="$2" folder
	! leads_into_mount "$conf" || return 0
	set --
	while IFS= read -r folder; do
		[ -n "$folder" ] && set -- "$@" "$folder" || continue
		[ ! -d "$folder" ] || [ -w "$folder" ] || refuse "$folder is read-only"
	done <<-END
	$(testparm -sv --section-name=global "$conf" 2>/dev/null | sed -nE 's/^	((cache|lock|pid|state) directory|(private|ncalrpc) dir) = //p' | sort -u)
	END
	unshare --mount --propagation private --net --ipc --pid --fork --kill-child sh -c "$smbd_script" sh "$conf" "$top" "$@"
}

try_guest_account() { # SMB_CONF: each of Samba's daemons needs it to start, also without guests
	said=$(testparm -s --parameter-name='guest account' "$1" 2>/dev/null)
	[ -z "$said" ] || need_account passwd "$said" ''
}

try_nfs_port() { # PORT: the kernel's own server may have it
	local threads=0
	[ ! -r /proc/fs/nfsd/threads ] || read -r threads </proc/fs/nfsd/threads
	[ "$threads" != 0 ] || try_ports "$1"
}

try_nfs_server() {
	need_file_system nfsd
	need_programs exportfs rpc.nfsd rpc.mountd
	! leads_into_mount /var/lib/nfs || return 0
	[ -w /var/lib/nfs ] && { [ ! -e /var/lib/nfs/etab ] || [ -w /var/lib/nfs/etab ]; } || refuse '/var/lib/nfs or its etab is missing, or read-only'
}
