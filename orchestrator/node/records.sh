# Writing a node's records. After lease.sh.
keep_record() { # FOLDER NAME TEXT: a record below $STATE, whole or not at all. An empty TEXT removes it
	mkdir -p "$STATE/$1" || return
	if [ -z "$3" ]; then rm -f "$STATE/$1/$2"; else
		printf '%s\n' "$3" >"$STATE/$1/$2.new" && sync "$STATE/$1/$2.new" && mv "$STATE/$1/$2.new" "$STATE/$1/$2"
	fi && sync "$STATE/$1" $STATE
}

retire() { # NAME RECORD LINES: stop parts of the service on this resource, then write what is left of it
	if [ -n "$3" ]; then in_turn "$3" || return; fi
	keep_record started "$@"
}
