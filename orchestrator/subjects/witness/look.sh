# A node's round, its last try of the witness, and its guard. Reads only.
# Needs: node/look.sh node/look_managers.sh subjects/installation/look.sh
look_witness() {
	for part in $ON_NODE/guarded $ON_NODE/enrolled "$ROUND_FILE" "$LAST_TRY_FILE" "$GUARD_FILE"; do
		[ ! -r "$part" ] || { printf '%s ' "${part##*/}"; first "$part"; }
	done
	[ -e $ON_NODE/guarded ] || return 0
	for part in guard witness; do
		if unit_runs orchestrate-$part && starts_at_boot orchestrate-$part; then echo "$part-runs"; fi
	done
}
