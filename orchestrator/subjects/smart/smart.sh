# The calls of smartctl. It leaves a sleeping disk alone, and then ends with 3. To find the type of a SATA disk, it might wake it.
run_smartctl() { # NAME TYPE OPTION...
	local name="$1" type="$2" said code
	shift 2
	said=$(timeout -k 1 20 smartctl --json=c --nocheck=standby,3 --device="$type" "$@" "/dev/$name" 2>&1)
	code=$?
	printf '==said %s\n%s\n==code %s\n%s\n' "$name" "$said" "$name" "$code"
}

keep_smart_record() { # ROOT NAME RECORD
	local file="$1$SMART_DIR/$2"
	(umask 022 && mkdir -p "${file%/*}" && printf '%s\n' "$3" >"$file.$$") && mv "$file.$$" "$file"
}
