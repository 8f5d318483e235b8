# Writing a node's records.
# Needs: node/lease.sh subjects/drift/steps.sh
set_record() { # PATH TEXT: an empty TEXT removes it
	mkdir -p "${1%/*}" || return
	if [ -z "$2" ]; then remove_record "$1"; else replace_record "$1" "$2"; fi
}

keep_started() { set_record "$STARTED_DIR/$1" "$2"; } # NAME TEXT
keep_unguarded() { set_record "$UNGUARDED_DIR/$1" "$2"; } # NAME+PEER TEXT

retire() { # NAME RECORD LINES: stop parts of the service on this resource, then write what is left of it
	if [ -n "$3" ]; then in_turn "$3" || return; fi
	keep_started "$1" "$2"
}
