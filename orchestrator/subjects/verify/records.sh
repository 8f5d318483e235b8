# What a node keeps about the verifies of each resource.
# Needs: node/lease.sh node/look.sh node/records.sh
show_verified() {
	local record
	for record in "$VERIFIED_DIR"/*; do
		[ ! -r "$record" ] || { say verified "${record##*/}"; copy "$record"; }
	done
	now; say end "$uptime"
}

keep_verified() { # NAME TEXT
	! written_by_newer && set_record "$VERIFIED_DIR/$1" "$2" || return
	now; say end "$uptime"
}
