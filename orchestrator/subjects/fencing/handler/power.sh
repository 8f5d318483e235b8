# Switches the victim's power through its fence agents. Its devices have levels: all devices of one level have to
# succeed, and the next level is tried if one fails.

# One device, and its name for people. Set by `select_device`.
device_level='' device_agent='' device_options='' device_timeout='' device_name=''
# Set by `ask_agent`: ON or OFF after a status, and what to say if the agent has failed.
power_state='' agent_error=''
# Set by `switch_off`: the levels that were tried, the devices that succeeded, and why each level failed.
tried_levels='' switched_by='' level_errors=''
# Set by `switch_level`: "switched", or "found" if each device was off already.
how_off=''
# Set by a caller of `switch_off` that switches the victim on again itself.
leave_off=''
# Set by a caller that only asks. A real try may run beside it, and `cancel_agent` has to find that one.
agent_pid_suffix=pid

list_devices() { # by level, one word for each: LEVEL:AGENT:OPTIONS:TIMEOUT
	local node level agent options seconds
	[ -r "$LISTS/+devices" ] || { echo "1:$victim_agent:$victim:$victim_timeout"; return; }
	while read -r node level agent options seconds; do
		[ "$node" != "$victim" ] || echo "$level:$agent:$options:$seconds"
	done <"$LISTS/+devices"
}

select_device() { # WORD of `list_devices`
	local middle="${1#*:}"
	middle=${middle%:*}
	device_level=${1%%:*} device_agent=${middle%%:*} device_options=${middle#*:} device_timeout=${1##*:}
	device_name=$device_agent
	[ "$device_options" = "$victim" ] || device_name="$device_agent (${device_options#*+})"
}

# -- one agent ---------------------------------------------------------------------------------------------------------

print_agent_settings() { # its defaults, then our options
	echo 'action=metadata' | timeout -k 1 9 "$device_agent" 2>/dev/null
	cat "$LISTS/$device_options"
}

sum_timeouts() { # ACTION: prints the seconds that the settings on stdin allow, and ten more; 300 at most
	local line key='' value delay=0 login=5 shell=3 power=20 power_wait=0 switches=1 sum
	while read -r line; do
		case $line in
		'<parameter name="'*) key=${line#*'"'}; key=${key%%'"'*}; continue ;;
		'<content '*'default="'*) value=${line#*'default="'}; value=${value%%'"'*} ;;
		[a-z]*=*) key=${line%%=*} value=${line#*=} ;;
		*) continue ;;
		esac
		value=${value%%.*}
		case $value in '' | *[!0-9]* | 0?* | ??????*) continue ;; esac
		case $key in
		delay) delay=$value ;;
		login[-_]timeout) login=$value ;;
		shell[-_]timeout) shell=$value ;;
		power[-_]timeout) power=$value ;;
		power[-_]wait) power_wait=$value ;;
		esac
	done
	[ "$1" != reboot ] || switches=2
	sum=$((delay + login + shell + switches * (power + power_wait) + 10))
	if [ "$sum" -gt 300 ]; then echo 300; else echo "$sum"; fi
}

# fence_ipmilan would put the password into ipmitool's arguments, which every user can read. So that agent gets this
# script as its ipmitool, and the password goes by the environment.
run_agent() { # ACTION, in a subshell
	local line input='' without_password='' password='' hides=no
	case ${device_agent#fence_} in
	ipmilan | ipmilanplus | idrac | ilo[345] | imm) ! command -v ipmitool >/dev/null || hides=yes ;;
	esac
	while IFS= read -r line; do
		input=$input$line$NEWLINE
		case $line in
		password=* | passwd=*) password=${line#*=}; continue ;;
		ipmitool[-_]path=* | sudo=* | use[-_]sudo=* | password[-_]script=* | passwd[-_]script=*) hides=no ;;
		esac
		without_password=$without_password$line$NEWLINE
	done <"$LISTS/$device_options"
	case $password in '"'*'"') password=${password#?}; password=${password%?} ;; esac # as the agent reads it
	if [ $hides = yes ] && [ -n "$password" ]; then
		export ORCHESTRATE_IPMITOOL=yes IPMITOOL_PASSWORD="$password"
		input="${without_password}ipmitool_path=$0$NEWLINE"
	fi
	printf '%saction=%s\n' "$input" "$1" | PYTHONWARNINGS=ignore sh -c 'echo $$ >"$0"; exec timeout -k 5 "$@"' \
		"$RUN/agent.$victim.$agent_pid_suffix" "$device_timeout" "$device_agent"
}

ask_agent() { # ACTION: returns the agent's exit code. Only its last line is kept, which tells of the power switch
	local output="$RUN/agent.$victim.$agent_pid_suffix.$$" code line last_line=''
	[ "$device_timeout" != 0 ] || device_timeout=$(print_agent_settings | sum_timeouts "$1")
	(run_agent "$1") >"$output" 2>&1
	code=$?
	power_state=''
	while read -r line || [ -n "$line" ]; do
		case $line in *"Please use '-h' for usage") continue ;; esac # the line before has the cause
		last_line=${line:-$last_line}
		case "$1 $code $line" in "status 2 Status: OFF"*) power_state=OFF ;; esac
	done <"$output"
	[ "$1 $code" != "status 0" ] || power_state=ON
	rm -f "$RUN/agent.$victim.$agent_pid_suffix" "$output"
	case $code in 124 | 137) last_line="no answer within $device_timeout s${last_line:+; $last_line}" ;; esac
	agent_error="$device_name $1 failed: ${last_line:-exit $code}"
	return "$code"
}

cancel_agent() { # an agent that still waits for a dead power switch would switch the node off when both are back
	local pid process
	[ -r "$RUN/agent.$victim.pid" ] && read -r pid <"$RUN/agent.$victim.pid" && read -r process <"/proc/$pid/comm" || return 0
	[ "$process" != timeout ] || kill "$pid" 2>/dev/null || : # it has just ended
}

# -- all devices -------------------------------------------------------------------------------------------------------

on_some_level() { # COMMAND...: it succeeds for all devices of one level
	local device level='' good=no
	for device in $(list_devices); do
		select_device "$device"
		if [ "$device_level" != "$level" ]; then
			[ $good = no ] || return 0
			level=$device_level good=yes
		fi
		[ $good = no ] || "$@" || good=no
	done
	[ $good = yes ]
}

switch_level() { # LEVEL ACTION TIME: each device, until one fails, a person confirms, or the victim serves again
	local device
	switched_by='' how_off=found
	for device in $(list_devices); do
		select_device "$device"
		[ "$device_level" = "$1" ] || continue
		! off_since "$3" && [ ! -e "$RUN/woke.$$" ] && ask_agent "$2" || return
		switched_by="${switched_by:+$switched_by, }$device_name $2"
		case $agent_error in *'Success: Already OFF') ;; *) how_off=switched ;; esac # it ends with the agent's last line
	done
}

switch_on() { # every device of $tried_levels. Only a failure on the last of these levels counts
	local device
	for device in $(list_devices); do
		select_device "$device"
		case " $tried_levels " in
		*" $device_level "*) ask_agent on || [ "$device_level" != "${tried_levels##* }" ] || return 1 ;;
		esac
	done
}

switch_off() { # TIME: DRBD and the lock manager may both ask. The second caller takes the result of the first
	local code
	exec 9>"$RUN/fence.$victim.lock"
	flock 9
	off_since "$1" || try_levels "$1"
	code=$?
	exec 9>&- # a caller that tries again must not keep the other one out
	return "$code"
}

try_levels() { # TIME
	local devices device level action="$victim_action"
	start_pings
	(exec 9>&-; note_what_is_seen) </dev/null >"$RUN/seen.$victim" 2>/dev/null &
	tried_levels='' level_errors=''
	devices=$(list_devices)
	# Two power supplies that restart one after the other never leave the node without power
	case $devices in *"$NEWLINE"*) action=off ;; esac
	for device in $devices; do
		level=${device%%:*}
		[ "$level" != "${tried_levels##* }" ] || continue
		tried_levels="$tried_levels $level"
		if switch_level "$level" "$action" "$1"; then
			if ! has_answered || falls_silent; then
				declare_off "$switched_by" "$how_off" || return
				[ "$action" = "$victim_action" ] || [ -n "$leave_off" ] || switch_on || log "$victim stays off: $agent_error"
				return 0
			fi
			agent_error="$switched_by succeeded, but $victim still answers at $pinged_address."
			agent_error="$agent_error The agent switches something else, or only one power supply"
		fi
		off_since "$1" && return 0 # a person has confirmed it meanwhile
		level_errors="${level_errors:+$level_errors; }$agent_error"
		log "$victim: $agent_error"
	done
	record_failure "$level_errors"
	return 1
}

# A node that only stood still may wake while its agent runs. It then confirms writes alone, so the agent is cancelled.
switch_off_unless_it_serves() { # TIME ADDRESS...: exits with 76 if it serves. It may be off all the same
	local since="$1" address code
	shift
	: >"$RUN/shooting.$$"
	for address; do (watch_service "$address") </dev/null >/dev/null 2>&1 & done
	switch_off "$since"
	code=$?
	rm -f "$RUN/shooting.$$"
	[ -e "$RUN/woke.$$" ] || return "$code"
	read -r address <"$RUN/woke.$$"
	rm -f "$RUN/woke.$$"
	clear_request
	log "$victim has answered clients at $address while it was being switched off"
	fail "$victim has answered clients at $address while it was being switched off" 76
}

watch_service() { # ADDRESS
	exec 8>&- 9>&-
	until ping -q -c 1 -i 0.1 -w 1 "$1"; do [ -e "$RUN/shooting.$$" ] && sleep 0.05 || return; done
	[ -e "$RUN/shooting.$$" ] && echo "$1" >"$RUN/woke.$$" && cancel_agent
}
