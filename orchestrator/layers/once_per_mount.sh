# The step of a layer that prepares something on mounted file systems. `look_prepared` reads its record, and a mount removes it.
# Needs: layers/act.sh
prepare_mounts() { # RECORD DIGEST MOUNT... -- FUNCTION ARGUMENT...
	local prepared_file prepared_lines
	prepared_file=$PREPARED_DIR/$1 prepared_lines=$2
	shift 2
	while [ "$1" != -- ]; do
		[ -n "$(device_at "$1")" ] || [ -n "$(device_at "$(readlink -f "$1")")" ] || { printf 'nothing is mounted on %s\n' "$1"; return 76; }
		prepared_lines="$prepared_lines
$1"
		shift
	done
	shift
	[ ! -e "$prepared_file" ] || rm -f "$prepared_file"
	"$@" || return
	{ [ -d $PREPARED_DIR ] || mkdir -p $PREPARED_DIR; } && printf '%s\n' "$prepared_lines" >"$prepared_file"
}
