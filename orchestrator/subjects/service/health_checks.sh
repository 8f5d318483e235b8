# Asks a service at its address, as a client does. Runs on the node that does not serve it, and changes nothing. Every question has a limit.
# Needs: node/load.sh
is_there() { command -v "$1" >/dev/null 2>&1; }
pings() { ping -q -c 1 -W 1 "$@" >/dev/null 2>&1; }

begin() { # ADDRESS SECONDS
	address=$1 limit=$2
	[ -z "$(ip -o addr show to "$address" 2>/dev/null)" ] || exit 0 # the service has just moved here
	printf '==asking\n'
	say_if_busy
	if pings "$address"; then printf '==pinged\n'; else find_neighbour; fi
}

# Does this node hear anybody on the interface that leads to the address? The router counts if there is one, because neighbours may
# be cut off together with this node.
find_neighbour() {
	case $(ip neigh show "$address" 2>/dev/null) in *FAILED* | *INCOMPLETE*) printf '==unresolved\n' ;; esac
	way=$(ip route get "$address" 2>/dev/null)
	case $way in *" dev "*) device=${way#*" dev "} device=${device%%" "*} ;; *) return 0 ;; esac
	case $address in *:*) family=-6 ;; *) family=-4 ;; esac
	router=$(ip "$family" route show default dev "$device" 2>/dev/null)
	case $router in
	*" via "*) router=${router#*" via "} others=${router%%" "*} ;;
	*) others=$(neighbours) ;;
	esac
	tries=0
	for other in $others; do
		if pings -I "$device" "$other"; then printf '==neighbour\n'; return 0; fi
		tries=$((tries + 1))
		[ $tries -lt 4 ] || return 0
	done
}

neighbours() { # those that have answered lately come first
	for state in reachable delay stale; do
		ip "$family" neigh show dev "$device" nud $state 2>/dev/null | while read -r other _; do
			[ "$other" = "$address" ] || printf '%s\n' "$other"
		done
	done
}

# The question goes to the program's stdin, because it may hold a password, and every user can read arguments.
ask() { # NUMBER QUESTION PROGRAM WORD...: what it prints first, and how it ends
	printf '==check %s\n' "$1"
	question=$2
	shift 2
	if is_there "$1"; then said=$(printf '%s\n' "$question" | LC_ALL=C timeout -k 1 "$limit" "$@" 2>&1); code=$?; else said="$1 is not installed" code=127; fi
	printf '%s\n==code %s\n' "$said" "$code"
}

# shellcheck disable=SC2016 # these scripts are for another shell
ask_tcp() { # NUMBER PORT QUESTION: bash has a TCP client. Without a question, the connection is the answer
	ask "$1" "$3" bash -c 'read -r asked; exec 3<>"/dev/tcp/$0/$1" || exit; echo connected
		[ -z "$asked" ] || { printf %b "$asked" >&3; head -c 12 <&3 2>/dev/null | tr -cd "[:print:]"; }' "$address" "$2"
}

# shellcheck disable=SC2016
ask_tls() { # NUMBER PORT QUESTION NAME: the certificate is not judged
	case $address in *:*) place="[$address]:$2" ;; *) place=$address:$2 ;; esac
	if ! is_there openssl; then ask "$1" '' openssl; return; fi
	ask "$1" "$3" bash -c 'read -r asked; exec 3<>"/dev/tcp/$0/$1" || exit; exec 3<&-; echo connected
		printf %b "$asked" | openssl s_client -quiet -connect "$2" -servername "$3" 2>/dev/null | head -c 12 | tr -cd "[:print:]"' \
		"$address" "$2" "$place" "$4"
}

# shellcheck disable=SC2016
ask_command() { # NUMBER COMMAND
	ADDRESS=$address
	export ADDRESS
	ask "$1" "$2" sh -c 'eval "$(cat)"'
}

ages() { # UNIT...: on the node that serves. When each was started, and now, since the boot
	say_if_busy
	[ $# = 0 ] || timeout -k 1 5 systemctl show -p ActiveEnterTimestampMonotonic -- "$@" 2>/dev/null
	read -r uptime _ </proc/uptime
	printf 'uptime=%s\n' "$uptime"
}
