# Asks a service that was well at the last full round, with as few processes as can be. For bash, which has a TCP client.
# shellcheck disable=SC3025,SC3045 # only bash gets this script
answers() { # ADDRESS PORT QUESTION: without a question, the connection is the answer
	{ [ -z "$3" ] || { printf %b "$3" >&3 && read -r -t 2 -n 1 _ <&3; }; } 2>/dev/null 3<>"/dev/tcp/$1/$2"
}

all_answer() { # ADDRESS [PORT QUESTION]...
	local address="$1"
	shift
	while [ $# -ge 2 ]; do answers "$address" "$1" "$2" || return; shift 2; done
}

keep_asking() { # SECONDS ADDRESS [PORT QUESTION]...: prints a line whenever the address has answered a ping, and then each port
	local seconds="$1" line
	shift
	ping -i "$seconds" "$1" | while read -r line; do
		case $line in *' bytes from '*) ! all_answer "$@" || echo answered ;; esac
	done
}
