#!/bin/sh
# Written by orchestrate. Samba's `dfree command`, while the guard of the versions can stop writes: KiB in all, and free.
read -r room </run/orchestrate-versions/.room
# shellcheck disable=SC2046 # three numbers
set -- $(stat -f -c '%b %a %S' -- "$1")
free=$(($2 * $3 / 1024))
[ "${room:-$free}" -ge "$free" ] || free=$room
echo "$(($1 * $3 / 1024)) $((free > 0 ? free : 1))" # Samba takes 0 for 1024
