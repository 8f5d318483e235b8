"""The list of the records that a node keeps. A script names one by its variable, which `read_scripts` sets.

Paths and contents are shared with other releases, which may run on the same pair, so they never change.
Files that only one script knows, such as its temporary ones, are not listed.
"""

from __future__ import annotations

RUN = "/run/orchestrate"
"""Its records end with a boot, and safety rests on that: a node that has booted has no ticket, and knows no node to be off."""
STATE = "/var/lib/orchestrate"
"""Its records outlast a boot."""

# The comment has the rest of the file's name, its content, and what ends it. A TIME is in hundredths of a second since boot.
RECORD_PATHS = {
    # who may change the node
    "FORMAT_FILE": f"{STATE}/format",  # a number, which only a newer release writes
    "LEASE_FILE": f"{STATE}/lease",  # EPOCH HOLDER BOOT_ID UNTIL; until it is dropped or runs out
    "LEASE_WANTED_FILE": f"{STATE}/wanted",  # HOLDER BOOT_ID UNTIL; for ten seconds
    "CLAIMS_DIR": f"{STATE}/claims",  # /OPERATION/intent and /OPERATION/outcome
    "WATCHING_FILE": f"{RUN}/watching",  # HOLDER PID WHO; while a supervisor locks it, and renews .alive
    "VERDICT_FILE": f"{RUN}/verdict",  # PID JSON; while this node's supervisor sees nothing wrong
    "MAINTENANCE_FILE": f"{STATE}/maintenance",  # the reason; until the maintenance is ended
    "TAKEN_DOWN_FILE": f"{STATE}/taken-down",  # from `down` until `up`; "ups BOOT_ID UPTIME" also until the power is back
    "JOBS_DIR": f"{STATE}/jobs",  # /NAME.job: NUMBER HOLDER JSON of a long job; "NUMBER -" after its end
    "JOB_MARKS_DIR": f"{RUN}/jobs",  # /NAME.job: HOLDER BOOT_ID UNTIL PERCENT NUMBER; /NAME.job.work: PID START
    "STEP_FAILED_FILE": f"{RUN}/step-failed",  # .STEP: JSON with what was said; until that step succeeds
    # who may go on alone
    "TICKET_FILE": f"{RUN}/ticket",  # .RESOURCE; until this copy may lack a confirmed write
    "ASKED_FILE": f"{RUN}/asked",  # .NODE: TIME CALLER...; until that node is off or back
    "FAILED_FILE": f"{RUN}/failed",  # .NODE: why the last try failed; as ASKED_FILE
    "LAST_FENCE_FILE": f"{RUN}/last-fence",  # lines with what was seen, then switched|found NODE TIME; until the next fence
    "OFF_FILE": f"{RUN}/off",  # .NODE: TIME; until that node is seen again
    "POWER_ASKED_FILE": f"{RUN}/power-asked",  # the uptime at which the peer was not found off; until the next ticket
    "PROMOTING_FILE": f"{RUN}/promoting",  # .RESOURCE: PID; while that step promotes without the peer
    "FROZE_FILE": f"{RUN}/froze",  # TIME TIME of the last freeze
    "LEAVING_FILE": f"{RUN}/leaving",  # empty; while this node shuts down
    "PEER_REBOOTS_FILE": f"{RUN}/peer-reboots",  # NODE BOOT_ID UPTIME of an announced reboot
    "ROUND_FILE": f"{RUN}/round",  # NAME OUTCOME WAIT; until the connected nodes begin another round
    "FORCING_OUT_FILE": f"{RUN}/forcing-out",  # empty; from a forced take-over until the round changes
    "LAST_TRY_FILE": f"{RUN}/witness",  # "answers BOOT_ID ROUTE [HABIT]" or "FAULT WORDS"
    "REFUSED_FILE": f"{RUN}/refused",  # UPTIME WORDS of the last refused login
    "GUARD_FILE": f"{RUN}/guard",  # WATCHDOG SECONDS NOTE
    "UNARMED_FILE": f"{RUN}/unarmed",  # the guard's PID; until it has armed the watchdog
    "NOT_REAL_TIME_FILE": f"{RUN}/guard-not-real-time",  # empty; until a guard gets that priority
    # whether it could take over
    "REHEARSAL_FILE": f"{RUN}/rehearsal",  # UPTIME CHECKSUM JSON; renewed by the node's own supervisor
    "REHEARSAL_WANTED_FILE": f"{RUN}/rehearse",  # empty; until the next rehearsal has ended
    "SERVED_WITH_DIR": f"{STATE}/served-with",  # /SERVICE.began, /SERVICE.ended: JSON with digests of its settings
    "LIFETIME_FILE": f"{STATE}/lifetime",  # OWN PEER [set-back]: two counts; until its copy is invalidated
    "RESERVE_DIR": f"{STATE}/reserve",  # /NUMBER: zeros; until a take-over finds the disk full
    "IN_MEMORY_DIR": f"{RUN}/in-memory",  # /ANY: copies that are mounted over the folders of a read-only disk
    # the data
    "ALONE_DIR": f"{STATE}/alone",  # /VOLUME: the last common generation; until the peer may have all data
    "TOUCHED_DIR": f"{STATE}/touched",  # /VOLUME: what has used the disk without DRBD
    "DISKS_DIR": f"{STATE}/disks",  # /VOLUME: WORD ID, of the disk that DRBD last had; until DRBD gets a disk again
    "SAMPLES_FILE": f"{RUN}/samples",  # .VOLUME: UPTIME KIB SUM...; looks show it for two minutes
    "RECOVERY_DIR": f"{STATE}/recovery",  # /RESOURCE: the consent and the archive; until the recovery ends
    "RECOVERED_DIR": f"{STATE}/recovered",  # /RESOURCE: the same afterwards, for people
    "PAUSED_DIR": f"{STATE}/paused",  # /RESOURCE: Pacemaker's name for it; until it is resumed
    "VERIFIED_DIR": f"{STATE}/verified",  # /RESOURCE: start and result of the last verify
    "DAMAGE_DIR": f"{STATE}/damage",  # /RESOURCE: JSON with what its file system has met; until a check passes
    "FSCK_LOG_FILE": f"{STATE}/fsck.log",  # all that the last check or repair has said
    # the server room
    "SMART_DIR": f"{RUN}/smart",  # /DISK: JSON with what smartctl has last said of it, and when
    "CLOCK_FILE": f"{RUN}/clock",  # BOOT_TIME while the clock was right, and UPTIME SECONDS of its last error, or 0 0
    "CLOCK_DOUBTED_FILE": f"{RUN}/clock-doubted",  # empty; while the clocks are wrong or disagree
    # backups
    "LAST_DIR": f"{STATE}/last",  # /WORK: the seconds since the epoch at which that routine work last succeeded
    "BACKUPS_FILE": f"{STATE}/backups",  # JSON with the last backup, the last trial restore, and their failures
    "BACKUP_JOB_DIR": f"{RUN}/backup-job",  # /state: PID JSON of the last backup or restore; /lock: held while it runs
    "UNDECIDED_FILE": f"{STATE}/ransomware/undecided",  # empty; while the last version before ransomware is kept
    # Samba on both nodes
    "SMBD_SILENT_FILE": f"{RUN}/smbd-silent",  # the PID of an smbd that has not answered; until one answers
    "CTDB_SILENT_FILE": f"{RUN}/ctdb-silent",  # UPTIME PID:SLEEPS of a ctdbd that did not answer; until the next one
    "VERSION_FILE": f"{RUN}/version",  # .PROGRAM: the installed one; .PROGRAM.running: PID VERSION
    "CTDB_RELOAD_FILE": f"{RUN}/ctdb-reload",  # empty; until ctdb has read its new addresses
    "ADDRESSES_MOVED_FILE": f"{STATE}/addresses-moved",  # NODE ADDRESS... [no-smb|no-nfs]; until `move --back`
    "FAILBACK_WAITS_FILE": f"{RUN}/failback-waits",  # empty; while a client would lose a file if addresses came back here
    "CTDB_CONNECTIONS_FILE": f"{STATE}/ctdb-connections",  # lines CLIENT SERVER, each ADDRESS:PORT; until they change
    "CTDB_MERGE_FILE": f"{STATE}/ctdb-merge",  # empty; until ctdb has the users of this node's plain Samba
    "CTDB_NAME_FILE": f"{STATE}/ctdb-name",  # the `name` of [samba] that has the SID, or "-"
    # users
    "ACCOUNTS_FILE": f"{STATE}/accounts",  # the pair's list of users and groups, as this node last got it
    "HIDING_FILE": f"{RUN}/hiding.conf",  # a part of smb.conf; if the owner's shares have the server's folder in them
    "BARRED_USERS_FILE": f"{RUN}/barred-users.conf",  # a part of smb.conf; while users would have wrong rights here
    # services
    "STARTED_DIR": f"{STATE}/started",  # /RESOURCE: lines KIND NAME; until these parts are retired
    "UNGUARDED_DIR": f"{STATE}/unguarded",  # /RESOURCE+PEER; while that peer runs without its guards
    "WRITTEN_FILE": f"{STATE}/written",  # .LAYER: lines DIGEST PATH of its files, as they were last written
    "SEALED_FILE": f"{STATE}/sealed",  # lines MOUNT_POINT STATE
    "PREPARED_DIR": f"{RUN}/prepared",  # /LAYER: a digest of its step, then its mounts; until one is mounted anew
    "DOMAIN_SETTINGS_FILE": f"{RUN}/domain.conf",  # lines of smb.conf for a member; written after each mount
    "SERVED_SHARES_FILE": f"{RUN}/shares",  # lines NAME|FOLDER that smbd was last told of
    "FLUSHER_FILE": f"{RUN}/flusher-state",  # lines KIND REASON of what is wrong; while the flusher runs
    "NFS_SETTINGS_FILE": f"{RUN}.nfs.conf",  # "# ADDRESS", then lines of nfs.conf(5); while the NFS server runs
    "NFS_STOPPING_FILE": f"{RUN}/nfs-stopping",  # PID UPTIME of the program that stops the NFS server; while that runs
    "NFS_LEASES_OFF_FILE": f"{RUN}/nfs-leases-off",  # empty; while fs.leases-enable is off only for the NFS server
    "LOCK_WAITERS_FILE": f"{RUN}/lock-waiters",  # ",TASK:SWITCHES=UPTIME" for each task that waits for a lock of GFS2
    "NFS_MONITORED_DIR": f"{RUN}/nfs-monitored",  # /CLIENT: statd's records of those that the kernel has not forgotten
    "DRILL_FILE": f"{STATE}/drill/last",  # the result of the last drill
    "SENT_ALARMS_FILE": f"{STATE}/sent-alarms",  # what the leading supervisor has sent; until `on_nodes` ends
    "INSTALLING_FILE": f"{STATE}/installing",  # a line of packages, a line of new units; until dpkg has finished them
    "WAITING_UPDATES_FILE": f"{STATE}/waiting-updates",  # a package on each line, from apt; while updates are held back
    "WAITING_SINCE_FILE": f"{STATE}/waiting-since",  # seconds since the epoch; until no update waits
    "UPDATE_SETBACK_FILE": f"{STATE}/update-setback",  # JSON with why the nightly update has not ended; as above
    "UPLOAD_FILE": f"{STATE}/upload",  # an archive; until a step unpacks it
}
