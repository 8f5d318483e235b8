# What a node has for looking after itself. It starts no process on a whole pair.
# Needs: node/look.sh node/look_managers.sh
ON_NODE=/etc/orchestrate/node

look_installation() { # $on_nodes: cluster.toml asks for a supervisor on the nodes
	[ -d $ON_NODE ] || [ -n "${on_nodes:-}" ] || return 0
	say installation
	for part in owner account program settings admits key.pub; do
		[ ! -r $ON_NODE/$part ] || { printf '%s ' $part; if has_files $part; then first $ON_NODE/$part; else echo; fi; }
	done
	[ ! -r $REHEARSAL_FILE ] || { printf 'rehearsal '; first $REHEARSAL_FILE || echo; }
	[ ! -r $LIFETIME_FILE ] || { printf 'lifetime '; first $LIFETIME_FILE || echo; }
	if [ -r $ON_NODE/armed ]; then
		printf 'armed '
		if [ -d /run/orchestrate-hand-over ] && [ -s $ON_NODE/hand-over ] && starts_at_boot orchestrate-hand-over; then first $ON_NODE/armed; else echo off; fi
	fi
	if unit_runs orchestrate-node && starts_at_boot orchestrate-node; then echo "runs $line"; fi # its first process
	[ ! -e $LEAVING_FILE ] || echo leaving
	[ ! -r $POWER_ASKED_FILE ] || { printf 'power-asked '; first $POWER_ASKED_FILE; }
	[ ! -r $PEER_REBOOTS_FILE ] || { printf 'peer-reboots '; first $PEER_REBOOTS_FILE; }
	look_arbiters
	[ -d /run/systemd/system ] || echo lacks systemd
	[ -n "${on_nodes:-}" ] || return 0
	for kind in ed25519 ecdsa rsa; do
		[ -r /etc/ssh/ssh_host_${kind}_key.pub ] || continue
		printf 'host-key '; first /etc/ssh/ssh_host_${kind}_key.pub
		break
	done
	for tool in ssh ping tar gzip; do have $tool || echo lacks $tool; done
	look_python
	look_keys
}

has_files() { # PART: its note counts only while they are there
	case $1 in
	account) read -r line <$ON_NODE/account; [ "$line" = refused ] || has_account ;;
	program) [ -x /usr/local/lib/orchestrate/orchestrate ] ;;
	settings) [ ! -e $ON_NODE/versions.json ] || starts_at_boot orchestrate-versions && [ -s $ON_NODE/cluster.toml ] ;;
	admits) [ -s $ON_NODE/known_hosts ] && [ -s $ON_NODE/peers ] ;;
	key.pub) [ -s $ON_NODE/key ] ;;
	esac
}

has_account() {
	[ -s $ACCOUNT_SUDO_RULE ] || return
	while read -r line; do case $line in "$NODE_ACCOUNT":*) return 0 ;; esac; done </etc/passwd
	return 1
}

look_python() { # Python is started only if the one that was noted is gone
	if [ -r $ON_NODE/python ] && read -r python_link python_file python_cffi python_rest <$ON_NODE/python; then
		# shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
		if [ "$python_link" -ef "$python_file" ] && [ -e "$python_cffi" ]; then echo "platform $python_rest"; return; fi
		echo "python-gone $python_file"
	fi
	if find_python; then echo "platform ${python_found#* * * }"; else printf '%s\n' "$python_lacks"; fi
}

find_python() { # into $python, and $python_found: LINK FILE CFFI PROCESSOR LIBC LIBC-VERSION CRYPTOGRAPHY-VERSION
	python_lacks='lacks python3
lacks _cffi_backend'
	for python in python3 python3.15 python3.14 python3.13 python3.12 python3.11; do
		have $python || continue
		python_found=$($python -I -c 'import os, platform, sys
if sys.version_info < (3, 11): sys.exit(3)
import _cffi_backend
try: from cryptography import __version__ as own
except ImportError: own = "0"
machine, libc = platform.machine(), platform.libc_ver()
if sys.maxsize < 2**32: machine = {"aarch64": "armv7l", "armv8l": "armv7l", "x86_64": "i686"}.get(machine, machine)
if libc[0] != "glibc": libc = "musl", "1"
print(sys.executable, os.path.realpath(sys.executable), _cffi_backend.__file__, machine, libc[0], libc[1], own)' 2>/dev/null)
		case $? in 0) return 0 ;; 1) python_lacks='lacks _cffi_backend' ;; esac
	done
	return 1
}

look_keys() { # another tool may have written authorized_keys anew
	[ -r $ON_NODE/authorized ] && [ -r $ON_NODE/keys-file ] || return 0
	echo keys-noted
	{ read -r keys_user; read -r keys_file; read -r keys_target; } <$ON_NODE/keys-file
	keys_on=disk keys_text=''
	while read -r keys_source keys_mount keys_type _; do
		case $keys_target in "$keys_mount"/*) keys_on=$keys_type:$keys_source ;; esac
	done </proc/mounts
	case $keys_on in
	gfs2:* | *:/dev/drbd*) return 0 ;; # a look must not wait for frozen IO
	nfs* | cifs* | ceph* | fuse* | autofs*) # it may hang, and may be closed to root
		keys_text=$(timeout -s KILL 3 runuser -u "$keys_user" -- cat "$keys_file" 2>/dev/null) || [ $? = 1 ] || return 0 ;;
	*) [ ! -r "$keys_file" ] || while IFS= read -r line || [ -n "$line" ]; do keys_text="$keys_text
$line"; done <"$keys_file" ;;
	esac
	while IFS= read -r line; do
		case "
$keys_text" in *"
$line"*) ;; *) echo "keys-gone $keys_file"; return 0 ;; esac
	done <$ON_NODE/authorized
}

starts_at_boot() { [ -s "/etc/systemd/system/multi-user.target.wants/$1.service" ]; } # UNIT: the link, and its file

# After look_resource. A run takes away the ticket of a disk that is not UpToDate before it connects anything: beside a peer
# without a disk, DRBD would call that disk UpToDate again, with the same identifiers.
look_tickets() {
	for ticket in "$TICKET_FILE".*; do
		[ -r "$ticket" ] || continue
		case "${tidy:-} ${apart:-} " in yes*" ${ticket##*/ticket.} "*)
			case $($adm dstate "${ticket##*/ticket.}" 2>/dev/null) in UpToDate/*) ;; *) rm -f "$ticket"; continue ;; esac ;;
		esac
		say ticket "${ticket##*/ticket.}"
		first "$ticket"
	done
}
