# The steps on a DRBD resource, each with what must still be true, asked in the same shell right before it.
# NAME is the resource, or one of several volumes (r0/1).
# The checks read $volumes.
# Needs: drbd/look.sh drbd/look_disk.sh drbd/users.sh node/lease.sh node/look.sh subjects/growth/steps.sh subjects/setup/act.sh
with_volumes() { # LINES FUNCTION ARGS...: a step on a resource with several volumes. Each line: NAME/VOLUME MINOR DISK IDENTIFIERS UNMARKED
	local volumes="$1"; shift
	"$@"
}

# The checks read $peers and $other.
with_peers() { # PEERS FUNCTION ARGS...: a step on a resource with several copies. PEERS: ":NAME :NAME", those whose connections are checked
	local peers="$1" other; shift
	case $peers in *' '*) other='' ;; *) other=$peers ;; esac
	"$@"
}

each() { # CHECK NAME MINOR DISK IDENTIFIERS UNMARKED: the check for the connection to each peer
	if [ -z "${peers:-}" ]; then each_volume "$@"; return; fi
	local other
	for other in $peers; do each_volume "$@" || return; done
}

each_volume() { # the same words: the check of every volume; these words are those of the only one
	local asks of_name of_minor of_disk of_gi of_marks
	if [ -z "${volumes:-}" ]; then "$@"; return; fi
	asks=$1
	while read -r of_name of_minor of_disk of_gi of_marks; do
		"$asks" "$of_name" "$of_minor" "$of_disk" "$of_gi" "$of_marks" </dev/null || return
	done <<-END
	$volumes
	END
}

# -- what must still be true, asked in the same shell right before the step ---------------------------------------------
gi_of() { without_flags ask_gi "$@"; } # NAME MINOR DISK: into $gi

# The parts of $gi go into $current, $bitmap, $newer and $older.
without_flags() { # COMMAND...: what it reads into $gi. A look may have a detached disk to itself for some milliseconds
	local asked=0
	until "$@" || [ $asked = 10 ]; do
		asked=$((asked + 1))
		sleep 0.1
	done
	IFS=: read -r current bitmap newer older _ <<-END
	$gi
	END
	gi=$current:$bitmap:$newer:$older
}

ask_gi() { # NAME MINOR DISK. Into $gi
	to_other "$1"
	if [ $generation = 9 ]; then gi=$($adm get-gi "$to" 2>/dev/null) # asked only where a resource file is in place
	elif [ -r /proc/drbd ] && gi=$(gi_of_kernel "$1" "$2" 2>/dev/null); then :
	else gi=$(gi_of_disk "$2" "$3" 2>/dev/null); fi
}

still() { # NAME MINOR DISK IDENTIFIERS
	gi_of "$1" "$2" "$3"
	[ "$gi" = "$4" ] || { printf 'identifiers are %s, were %s\n' "$gi" "$4"; return 76; }
}

link_now() { # NAME MINOR: into $seen, as the kernel has it now. DRBD 9: all connections go into $told
	local minor
	seen=''
	if [ $generation = 9 ]; then told=$($setup events2 --now --statistics "${1%/*}"); of_link "${other:-}"; of_volume "$1"; else
		while read -r minor seen; do
			[ "$minor" = "$2:" ] || continue
			case $seen in cs:Verify?' '*) seen="cs:Connected ${seen#* } verifying" ;; esac # for hours, and both sides are whole
			return 0
		done </proc/drbd
	fi
}

of_link() { # :PEER: into $seen what is told of this connection, and of none in particular; "": all
	local event
	seen=$told
	[ -n "$1" ] || return 0
	seen=''
	while read -r event; do
		case $event in *" conn-name:${1#:} "*) ;; *" conn-name:"*) continue ;; esac
		seen="$seen$event
"
	done <<-END
	$told
	END
}

never_good() { # NAME MINOR DISK: connected, nobody Primary, neither disk was ever good, and nothing is on ours
	local holds seen
	link_now "$1" "$2"
	case ${volumes:+several}$seen in # beside a new volume there may be one that has its copy
	*Primary*) ;;
	several*cs:Connected*ds:UpToDate/UpToDate*|several*connection:Connected*" disk:UpToDate"*peer-disk:UpToDate*) return 0 ;;
	esac
	case $seen in
	*Primary*|*UpToDate*|*Outdated*|*[:/]Consistent*) ;; # "Inconsistent" is what both have to be
	*cs:Connected*ds:Inconsistent/Inconsistent*|*connection:Connected*peer-disk:Inconsistent*)
		[ -z "${data_kib:-}" ] || { holds_data "$2"; return; }
		resolve "$3"
		holds=$(look_contents "$disk" 0 "$sys" head)
		case $holds in *"zeros sampled"*) return 0 ;; esac
		seen="$seen; the disk is not empty: $holds" ;;
	esac
	printf 'not what was looked at: %s\n' "$seen"
	return 76
}

blank() { # DISK MINOR NAME: the same eyes as the look's
	local seen
	kept_as "$3"
	seen=$(look_disk "$1" "$2" 0 no "$kept")
	case $seen in
	*"holder "*|*nodevice*|*TYPE=*|*"zeros not"*) ;;
	*"metadata missing"*"zeros sampled"*) return 0 ;;
	esac
	printf 'no longer blank: %s\n' "$seen"
	return 76
}

# COMMAND...: that needs a disk to itself. So does the drbdmeta of a look, for a moment, and any command or supervisor may
# just be looking. drbdmeta (20) and the kernel (104) then refuse before they change anything
once_disk_is_free() {
	local refused code
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		refused=$("$@" 2>&1); code=$?
		case $code:$refused in [!0]*'failed: Device or resource busy'* | 10:*'(104)'*) sleep 0.3 ;; *) break ;; esac
	done
	[ -z "$refused" ] || printf '%s\n' "$refused"
	return $code
}

# -- the steps ----------------------------------------------------------------------------------------------------------
create_metadata() { # NAME MINOR DISK
	blank "$3" "$2" "$1" || return
	adm_with --force create-md "$1"
}

adm_with() { # OPTION COMMAND NAME: 8.3's drbdadm hands on what stands before the command, behind "--"
	if [ $old = yes ]; then $adm -- "$1" "$2" "$3"; else $adm "$2" "$1" "$3"; fi
}

is_apart() { # NAME MINOR: a link that came up since would shake hands at once, and nobody foresaw what comes of it
	link_now "$1" "$2"
	case $seen in *cs:WF*|*cs:Connected*|*connection:Connect*) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
}

number_of() { # NAME: into $number its volume
	case $1 in */*) number=${1#*/} ;; *) number=0 ;; esac
}

attach_disk() { # NAME MINOR DISK CONFIGURED LINKED
	attach "$1" "$2" "$4" "$5" || return
	kept_as "$1"
	renew_disk_record "$kept" "$3"
}

attach() { # NAME MINOR CONFIGURED LINKED: disk up, not connected; `up` and `adjust` would connect
	[ "$4" = yes ] || each is_apart "$@" || return
	drop_ticket "$1" || return
	link_now "$1" "$2"
	case $seen in # a Primary without a disk: its own goes first, for what it wrote alone may be on no other
	*"ro:Secondary/Primary ds:Diskless/Diskless"*|*role:Secondary*role:Primary*peer-disk:Diskless*) printf 'the disk of the Primary goes first: %s\n' "$seen"; return 76 ;;
	esac
	if [ $generation = 9 ]; then # a killed attach may have left any of these
		case $seen in *"exists resource"*) ;; *) $adm new-resource "${1%/*}" || return ;; esac
		peer_known "$1" || return
		case $seen in *"exists device"*) ;; *) $adm new-minor "$1" || return ;; esac
		$adm peer-device-options "$1" || return # how fast it is copied, and that a tie-breaker needs no bitmap: no other command says so
	elif [ $old = yes ]; then # 8.3 makes the minor with its disk, and takes the rate of copying from a command of its own
		once_disk_is_free "$adm" attach "$1" && $adm syncer "$1"
		return
	elif [ "$3" = no ] || [ -z "$seen" ]; then # the resource may be there with its other volumes
		$setup new-resource "${1%/*}" || : # it may be there without its minor, and /proc/drbd lists minors
		number_of "$1"
		$setup new-minor "${1%/*}" "$2" "$number" || return
	fi
	once_disk_is_free "$adm" attach "$1"
}

demote() { # NAME MINOR: a look of ours or udev may just be reading the device; who holds it for three seconds is somebody (-12)
	local refused code
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		refused=$($adm secondary "$1" 2>&1); code=$?
		case $code$refused in 11*'(-12)'*) sleep 0.3 ;; *) break ;; esac
	done
	case $code$refused in 11*'(-12)'*) refused=$(who_has "$1" "$2") ;; esac # of all its volumes
	[ -z "$refused" ] || printf '%s\n' "$refused"
	return $code
}

# NAME MINOR SECOND OWN PEER. SECOND no: somebody may have made the other side Primary since the look, and one is enough. OWN PEER: the disks
# that were looked at: Diskless for a side that has lost its own, and uses the other one's
# `seen_whole` reads $second, $own_disk and $peer_disk.
promote() {
	local second="$3" own_disk="$4" peer_disk="$5"
	each has_all_data "$@" && $adm primary "$1" && renew_activity_log "$1"
}

has_all_data() { # NAME MINOR
	link_now "$1" "$2"
	case $seen in *[:/]Primary*) ;; *) ! seen_as_source || return 0 ;; esac
	seen_whole
}

seen_as_source() { # by $seen: it has the only good copy, and DRBD has begun to copy that
	case $seen in
	*cs:SyncSource*ds:UpToDate/Inconsistent* | *cs:PausedSyncS*ds:UpToDate/Inconsistent*) ;;
	*" disk:UpToDate"*replication:SyncSource*peer-disk:Inconsistent* | *" disk:UpToDate"*replication:PausedSyncS*peer-disk:Inconsistent*) ;;
	*) return 1 ;;
	esac
}

# NAME: beside a Primary, DRBD 9 keeps its activity log only in memory, and does not write it down when it is promoted (seen: 9.3.3).
# After a power cut it would not copy what it has written to those extents since. A log of another size starts empty.
renew_activity_log() {
	[ $generation = 9 ] || return 0
	$setup show --show-defaults "$1" | while read -r option value its_minor _; do
		case $option in
		device) log_of=${its_minor%;} ;;
		al-extents)
			extents=${value%;}
			if [ "$extents" -gt 67 ]; then for_a_moment=$((extents - 1)); else for_a_moment=68; fi # 67 is the least
			$setup disk-options "$log_of" --al-extents=$for_a_moment && $setup disk-options "$log_of" --al-extents="$extents" ;;
		esac
	done || printf 'the activity log of %s was not renewed\n' "$1" # it serves all the same
}

is_whole() { link_now "$1" "$2"; seen_whole; } # NAME MINOR

seen_whole() { # by $seen: connected and UpToDate on both sides. $second: no: the other side may not be Primary
	case $second$seen in no*ro:*/Primary*|no*role:Primary*) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
	case $seen in
	*cs:Connected*ds:UpToDate/UpToDate*) return 0 ;;
	*connection:Connected*peer-disk:UpToDate*) case $seen in *" disk:UpToDate"*) return 0 ;; esac ;;
	esac
	case $own_disk/$peer_disk in
	UpToDate/Diskless | Diskless/UpToDate)
		case $seen in
		*cs:Connected*"ds:$own_disk/$peer_disk"*) return 0 ;;
		*connection:Connected*"peer-disk:$peer_disk"*) case $seen in *" disk:$own_disk"*) return 0 ;; esac ;;
		esac ;;
	esac
	printf 'not what was looked at: %s\n' "$seen"
	return 76
}

note_use() { # NAME MINOR DISK: something has the disk while DRBD has it not: what is on it may change unseen
	local by kept before
	kept_as "$1"
	by=$(look_disk "$3" "$2" - no "$kept" | while read -r kind who; do [ "$kind" != holder ] || printf ' %s' "$who"; done)
	kept=$TOUCHED_DIR/$kept before=''
	[ ! -r "$kept" ] || read -r before <"$kept"
	[ -n "$by" ] || return 0
	case $before in *mount:*) return 0 ;; esac # that it was mounted stays written
	write_mark "$kept" "used by$by"
}

release_backing() { # NAME MINOR DISK: volumes that stand on it and that nobody uses; device mapper itself refuses for one that is open
	local holder volume
	note_use "$@" || return # afterwards nothing tells
	resolve "$3"
	for holder in "$sys"/holders/* "$sys"/*/holders/*; do
		[ -r "$holder/dm/name" ] || continue
		read -r volume <"$holder/dm/name"
		dmsetup remove --retry "$volume" || return
	done
	for holder in "$sys"/holders/* "$sys"/*/holders/*; do [ ! -e "$holder" ] || { printf 'still in use by %s\n' "${holder##*/}"; return 76; }; done
}

distrust() { # NAME MINOR DISK IDENTIFIERS: what is on this disk counts as old, all of it; the other side has what DRBD knows of
	local holder
	resolve "$3"
	for holder in "$sys"/holders/* "$sys"/*/holders/*; do [ ! -e "$holder" ] || { printf 'still in use by %s\n' "${holder##*/}"; return 76; }; done
	link_now "$1" "$2"
	case $seen in ""|"exists -"*|cs:Unconfigured*|*ds:Diskless*|*" disk:Diskless"*) ;; *) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
	[ ! -r "/var/lib/drbd/drbd-minor-$2.lkbd" ] || once_disk_is_free "$adm" apply-al "$1" || return # moves metadata that is no longer at the disk's end
	still "$@" && once_disk_is_free "$adm" invalidate "$1" || return
	forget_use "$1"
}

promote_alone() { # NAME MINOR DISK IDENTIFIERS PEER TICKET: the peer is known to be off; DRBD's fence-peer handler may believe that, this once
	local promoted
	for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15; do # DRBD itself notices only after ping-int and ping-timeout
		link_now "$1" "$2"
		case $seen in *cs:Connected*|*connection:Connected*) sleep 1 ;; *) break ;; esac
	done
	each still "$@" || return
	link_now "$1" "$2"
	case $seen in *cs:Connected*|*connection:Connected*) printf 'not what was looked at: %s\n' "$seen"; return 76 ;; esac
	# TICKET yes: the look saw one. The node may have given way since, and half a handshake makes its disk UpToDate again
	[ "${6:-no}" = no ] || [ -e "$TICKET_FILE.$1" ] || { printf 'it may no longer take over\n'; return 76; }
	[ "${6:-no}" = yes ] || drop_ticket "$1" || return # in a round, the handler asks for the win that belongs to a ticket
	# A peer that has only lost a round may still run, frozen. It would go on with its old data if it met this node without a disk
	[ ! -e $ROUND_FILE ] || $adm disconnect "$1" 2>/dev/null
	mkdir -p "$RUN" && printf '%s\n' $$ >"$PROMOTING_FILE.$1"
	$adm primary "$1"
	promoted=$?
	rm -f "$PROMOTING_FILE.$1"
	[ $promoted != 0 ] || renew_activity_log "$1"
	[ $promoted != 0 ] || [ ! -e "$OFF_FILE.${5:-}" ] || note_alone "$1" "$2" "$3" || : # without the record it only asks more
	return $promoted
}

take_down() { # NAME MINOR: one thing after the other; 8.4.11 was seen to panic when a Primary that lost its peer is downed in one go
	demote "$1" "$2" && detach_unequal_volumes "$1" "$2" || return
	$adm disconnect "$1" # 10: there was no connection
	$adm down "$1"
}

# NAME MINOR. To leave a Primary, DRBD 8.4 marks all volumes as Outdated. If one has failed or is being copied, it marks none, and the
# Primary has this node fenced. A node without any disk is spared (`peer_left_without_disk`).
detach_unequal_volumes() {
	local seen disks
	[ $generation != 9 ] && [ -r /proc/drbd ] || return 0
	link_now "$1" "$2"
	case $seen in *ro:Secondary/Primary*) ;; *) return 0 ;; esac
	disks=$($adm dstate "$1") || return
	case $disks in */*/*) ;; *) return 0 ;; esac # a line for each volume
	! printf '%s\n' "$disks" | grep -qv '^UpToDate/' || $adm detach "$1"
}

peer_known() { # NAME: DRBD 9 connects to a peer that was made known; $told is what there is
	local ways way seen
	case ${tied:-} in *" ${1%/*} "*) ways="$voter $other" ;; *) ways=${other:-${peers:-:}} ;; esac
	for way in $ways; do # the tie-breaker comes first: a disk has room for the bitmap of one peer, and it must not take that
		way=${way%:}
		of_link "$way"
		case $seen in *"exists connection"*) ;; *) $adm new-peer "${1%/*}$way" || return ;; esac
		case $seen in *"exists path"*) ;; *) $adm new-path "${1%/*}$way" ;; esac
	done
	return 0
}

has_disk() { # NAME MINOR DISK IDENTIFIERS UNMARKED: and no block was marked since; "yes" if none was before
	local gone
	link_now "$1" "$2"
	case $seen in # identifiers are read from a disk that failed, too
	*ds:Diskless/*|*ds:Failed/*|*" disk:Diskless"*|*" disk:Failed"*|*" disk:Detaching"*) gone=yes ;;
	*out-of-sync:[1-9]*) gone=$5 ;; # DRBD 9 forgets marked blocks where it copies none
	*) gone=no ;;
	esac
	[ "$gone" = no ] || { printf 'not what was looked at: %s\n' "$seen"; return 76; }
}

connect() { # NAME MINOR DISK IDENTIFIERS UNMARKED; the line in the kernel log is where the search for a reason starts
	each still "$@" && each has_disk "$@" && each_volume forget_alone "$@" && drop_ticket "$1" || return
	if [ $generation = 9 ]; then
		link_now "$1" "$2"
		peer_known "$1" || return
		case $seen in *"exists connection"*) ;; *) $adm peer-device-options "$1" || return ;; esac # of a peer that was just made known
	fi
	printf 'orchestrate: drbd %s: connecting\n' "$1" >/dev/kmsg
	to_other "$1"
	$adm connect "$to"
}

verify() { # NAME MINOR: DRBD reads and compares every block by itself; the mark is where its words about it begin
	each is_at_rest "$@" || return
	printf 'orchestrate: drbd %s: verifying\n' "$1" >/dev/kmsg
	to_other "$1"
	$adm verify "$to"
}

is_at_rest() { # NAME MINOR
	link_now "$1" "$2"
	case $seen in
	*' verifying') ;;
	*cs:Connected*ds:UpToDate/UpToDate*|*connection:Connected*replication:Established*peer-disk:UpToDate*) return 0 ;;
	esac
	printf 'not what was looked at: %s\n' "$seen"
	return 76
}

power_cycle() { # NAME PATH MODE CONTENT...: another node, which hangs: off by its fence agent, seen to be off, and on again
	local hung="$1"; shift
	[ $# = 0 ] || write_files "$@" || return # its agent may be in cluster.toml only since it hangs
	/usr/local/sbin/orchestrate-fence --cycle "$hung"
}

fence_lost() { # NODE NAME ADDRESS...: another one, which served and is lost. If a service of it still answers, clients are told of writes
	# that this node does not get: it has to know that its own data is old, and nobody is switched off
	local lost="$1" of="$2" linger address; shift 2
	[ $# = 0 ] || have ping || { printf 'ping is not installed here, so it cannot be tested whether %s still answers clients at %s\n' "$lost" "$*"; return 76; }
	linger=1 # a node that DRBD freezes confirms nothing, so a late answer costs no data. Only newer iputils take a fraction (ping(8))
	[ -z "${fence_as:-}" ] || [ $# = 0 ] || case $(ping -V 2>&1) in *"iputils 20"*) linger=0.1 ;; esac
	for address; do
		ping -q -c 1 -W $linger "$address" >/dev/null 2>&1 || continue
		$adm outdate "$of"
		printf '%s still answers clients at %s\n' "$lost" "$address"
		return 76
	done
	[ -z "${fence_as:-}" ] || { /usr/local/sbin/orchestrate-fence "$fence_as" "$lost"; return; }
	/usr/local/sbin/orchestrate-fence --node "$lost" "$@"
	set -- $?
	[ "$1" != 76 ] || $adm outdate "$of" # it woke up meanwhile
	return "$1"
}
# `fence_lost` reads $fence_as.
fence_silent() { local fence_as=--silent; fence_lost "$@"; } # the same words, where DRBD freezes a node that wakes up

ask_power() { # NODE: it is recorded as off if its power switch says so. If not, the question is recorded, and asked again later
	/usr/local/sbin/orchestrate-fence --if-off "$1" && return
	now
	printf '%s\n' "$uptime" >$POWER_ASKED_FILE
}

give_ticket() { # NAME MINOR DISK IDENTIFIERS WORDS: the other node runs, so what was kept about its power is over
	local second=yes own_disk='' peer_disk=''
	each still "$@" && each is_whole "$@" && mkdir -p "$RUN" || return
	rm -f $OFF_FILE.* $FAILED_FILE.* $POWER_ASKED_FILE
	printf '%s\n' "$5" >"$TICKET_FILE.$1"
}
drop_ticket() { [ ! -e "$TICKET_FILE.${1%/*}" ] || rm "$TICKET_FILE.${1%/*}"; } # NAME

outdate() { # NAME MINOR DISK IDENTIFIERS: the other side has newer data. Whoever is to start this one later may not know
	for _ in 1 2 3; do # a link that is just coming up needs no such note
		[ -r /proc/drbd ] || break
		link_now "$1" "$2"
		case $seen in
		*cs:Connected*|*cs:*Sync*|*cs:WFBit*|*connection:Connected*) return 0 ;;
		*cs:WF*|*cs:Unconnected*|*connection:Connecting*|*connection:Unconnected*) sleep 1 ;;
		*) break ;;
		esac
	done
	drop_ticket "$1" && each_volume outdate_volume "$@"
}

outdate_volume() { # NAME MINOR DISK IDENTIFIERS: in the kernel if that has the disk, else in the metadata
	local seen
	[ "$4" = - ] || still "$@" || return
	if [ -r /proc/drbd ]; then link_now "$1" "$2"; else seen=''; fi
	case $seen in
	*ds:Diskless/*|*" disk:Diskless"*) ;;
	*" ds:"*|*"exists device"*) $adm outdate "$1"; return ;;
	esac
	metadata_of "$2" "$3"
	case $generation$old in
	9*) once_disk_is_free drbdmeta - v09 "$where" "$index" outdate ;;
	*yes) once_disk_is_free drbdmeta "$2" v08 "$where" "$index" outdate ;;
	*) once_disk_is_free drbdmeta - v08 "$where" "$index" outdate ;;
	esac
}

note_alone() { # NAME MINOR DISK: it serves while the other node is off or Inconsistent, so after a boot it knows that no copy is newer
	each_volume note_parting "$@"
}

note_parting() { # NAME MINOR DISK: the record is the last generation that both sides have
	local bitmap
	gi_of "$1" "$2" "$3"
	link_now "$1" "$2"
	case $seen in *cs:Connected*|*cs:*Sync*|*cs:WFBit*|*connection:Connected*) seen_as_source && [ "$bitmap" != 0000000000000000 ] || return 0 ;; esac
	case $bitmap in 0000000000000000) bitmap=$current ;; ????????????????) ;; *) printf 'no identifiers: %s\n' "$gi"; return 76 ;; esac
	kept_as "$1"
	write_mark "$ALONE_DIR/$kept" "$bitmap"
}

forget_alone() { # NAME: from now on the other side may get all of its data
	kept_as "$1"
	[ ! -e "$ALONE_DIR/$kept" ] || remove_record "$ALONE_DIR/$kept"
}

force_primary() { # NAME MINOR DISK IDENTIFIERS STAYS: "no" where no Primary is wanted: the copying needs none
	each still "$@" && each never_good "$@" || return
	if [ $old = yes ]; then adm_with --overwrite-data-of-peer primary "$1"; else $adm primary --force "$1"; fi || return
	[ "$5" = yes ] || demote "$1" "$2"
}

clear_bitmap() { # NAME MINOR DISK IDENTIFIERS
	each still "$@" && each never_good "$@" || return
	if [ $old = yes ]; then adm_with --clear-bitmap new-current-uuid "$1"; else number_of "$1"; $adm new-current-uuid --clear-bitmap "${1%/*}/$number"; fi
}

# -- the tie-breaker ----------------------------------------------------------------------------------------------------
tie_breaker_up() { # NAME: on the node without a disk, where no data can be lost
	$adm adjust "$1"
}

tie_breaker_down() { # NAME
	$adm down "$1"
}

join_tie_breaker() { # NAME [OPTION...]: on a node with a disk. The options make DRBD ask for a quorum, if it runs without
	local name
	link_now "$1" -
	peer_known "$1" || return
	$adm peer-device-options "$1$voter" || return
	of_link "$voter"
	case $seen in *connection:Connect*|*connection:Unconnected*) ;; *) $adm connect "$1$voter" || return ;; esac
	name=$1
	shift
	[ $# = 0 ] || $adm resource-options "$@" "$name"
}

# -- a split brain's end ------------------------------------------------------------------------------------------------
record() { # NAME LINE: what was agreed about a resource and where its archive is; durable before anything is done
	mkdir -p $RECOVERY_DIR && replace_record "$RECOVERY_DIR/$1" "$2"
}

forget() { # NAME: kept beside, for people
	[ -e "$RECOVERY_DIR/$1" ] || return 0
	mkdir -p $RECOVERED_DIR && mv "$RECOVERY_DIR/$1" "$RECOVERED_DIR/$1" && sync $RECOVERED_DIR $RECOVERY_DIR
}

written() { # NAME MINOR: KiB that were written to the disk since it was attached, into $kib; $seen is as the kernel has it
	local word found minor rest
	kib=unknown
	if [ $generation = 9 ]; then
		for word in $seen; do case $word in written:*) kib=${word#written:} ;; esac; done
		return
	fi
	found=no
	while read -r minor rest; do
		case $minor in
		"$2:") found=yes ;;
		ns:*) [ $found = yes ] && for word in $rest; do case $word in dw:*) kib=${word#dw:} ;; esac; done; found=no ;;
		*:) found=no ;;
		esac
	done </proc/drbd
}

discardable() { # NAME MINOR DISK IDENTIFIERS CLEAN: "yes": it has no changes; else they were saved, and nothing was written since it was attached
	link_now "$1" "$2"
	case $seen in
	*cs:Connected*|*connection:Connected*|*ro:Primary/*|*" role:Primary"*|*ds:Diskless/*|*" disk:Diskless"*) printf 'not what was looked at: %s\n' "$seen"; return 76 ;;
	*cs:*Sync*|*cs:WFBit*|*cs:Verify*|*cs:Ahead*|*cs:Behind*) printf 'they talk already: %s\n' "$seen"; return 76 ;; # 8.4 has other words then
	esac
	case $5$seen in
	yes*) marked "$1" "$2" || return ;;
	*ds:Inconsistent/*|*" disk:Inconsistent"*) ;; # an earlier discard was broken off: what was written since is the survivor's
	*)
		written "$1" "$2"
		[ "$kib" = 0 ] || { printf 'not what was saved: %s KiB were written since\n' "$kib"; return 76; }
	esac
}

discard() { # NAME MINOR DISK IDENTIFIERS CLEAN: this side's changes go, on all volumes
	each still "$@" && each discardable "$@" || return
	link_now "$1" "$2"
	case $seen in *cs:WF*|*cs:Unconnected*|*connection:Connecting*|*connection:Unconnected*) to_other "$1"; $adm disconnect "$to" || return ;; esac # it tried without the flag
	if [ $generation = 9 ]; then link_now "$1" "$2"; peer_known "$1" || return; fi
	printf 'orchestrate: drbd %s: connecting\n' "$1" >/dev/kmsg
	to_other "$1"
	adm_with --discard-my-data connect "$to"
}

marked() { # NAME MINOR: 76 if a block of this side is marked as changed
	local found minor rest
	if [ $generation = 9 ]; then
		case $seen in *out-of-sync:[1-9]*) ;; *out-of-sync:0*) return 0 ;; esac
		printf 'it has changes, or nobody counts them: %s\n' "$seen"; return 76
	fi
	found=no
	while read -r minor rest; do
		case $minor in
		"$2:") found=yes ;;
		ns:*) if [ $found = yes ]; then case " $rest " in *" oos:0 "*) return 0 ;; esac; printf 'it has changes: %s\n' "$rest"; return 76; fi ;;
		esac
	done </proc/drbd
	return 76
}
