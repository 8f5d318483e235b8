#!/bin/sh -p
# Written by orchestrate. Samba's `dfree command`, while the pool guard can stop writes, or a bin is large: KiB in all, and free.
# With such a command, Samba asks for no quota itself. A share's quota stands first in that file, and replaces the user's.
# Without -p, dash gives up the group that Samba has forced, and then cannot enter the share.
notes=/run/orchestrate-versions
[ ! -r $notes/.room ] || read -r room <$notes/.room
# shellcheck disable=SC2046 # six numbers
set -- $(stat -f -c '%b %a %S' -- "$1") $(stat -c '%d %u' -- "$1") $(id -u)
bin=$(grep -s "^$4 bin " $notes/.quotas) || bin=0
size=$(($1 * $3 / 1024)) free=$(($2 * $3 / 1024 + ${bin##* }))
[ "${room:-$free}" -ge "$free" ] || free=$room
# shellcheck disable=SC2046 # two numbers, or none
set -- $(grep -s -m 1 -e "^$4 share $5 " -e "^$4 user $6 " $notes/.quotas | cut -d ' ' -f 4-)
[ "${1:-$size}" -ge "$size" ] || size=$1
[ "${2:-$free}" -ge "$free" ] || free=$2
[ "$free" -le "$size" ] || free=$size
echo "$size $((free > 0 ? free : 1))" # Samba takes 0 for 1024
