# Starts tickle.py, which ends when the address goes. No step waits for it, and none fails because of it.
# Needs: node/look.sh
with_tickles() { # ADDRESS STATE-FOLDER PROGRAM FUNCTION ARGUMENT...: after this call, which adds the address
	local tickle_address="$1" tickle_folder="$2" tickle_program="$3"
	shift 3
	"$@" || return
	have systemd-run && have python3 || return 0
	start_tickles "$tickle_address" "$tickle_folder" "$tickle_program" >/dev/null 2>&1 </dev/null &
}

keep_tickles() { systemctl -q is-active "orchestrate-connections-$1.service" || start_tickles "$@"; }
start_tickles() { # ADDRESS STATE-FOLDER PROGRAM: an earlier one may just be ending. `run_tickles` reads $tickle_unit
	local tickle_unit
	tickle_unit=orchestrate-connections-$1
	{ [ -d "$RUN" ] || mkdir -p "$RUN"; } && printf '%s' "$3" >"$RUN/$tickle_unit.py" || return
	run_tickles "$1" "$2" || { systemctl stop "$tickle_unit.service"; run_tickles "$1" "$2"; } || systemctl -q is-active "$tickle_unit.service"
}
run_tickles() { # ADDRESS STATE-FOLDER: without its default dependencies it lasts until the hand-over of a shutdown
	systemd-run -q --collect --unit "$tickle_unit.service" -p DefaultDependencies=no -p Restart=on-failure \
		python3 -ISu "$RUN/$tickle_unit.py" "$1" "$2"
}
