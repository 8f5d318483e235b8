"""What a follower's lines mean, and what /proc/drbd says where nothing else does."""

from __future__ import annotations

import pytest

from fixtures.situations import HEALTHY
from orchestrator.drbd.events2 import apply_drbd_event
from orchestrator.drbd.proc_drbd import events_from_proc_line, out_of_sync_event
from orchestrator.node.follow.classify_log_lines import LogEventKind, classify_log_line
from orchestrator.node.follow.follower_messages import (
    FollowerMessage,
    FollowerStarted,
    Heartbeat,
    KernelTroubleLogged,
    LeaseChanged,
    MaintenanceMarkChanged,
    NeedsLook,
    OtherSupervisorFound,
    ProcDrbdLine,
    parse_follower_line,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, ReplicationState, Role


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("==following 5123.07 3b1c-44 4", FollowerStarted("n", 5123.07, "3b1c-44", 4)),
        ("==following 5123.07 3b1c-44 0", FollowerStarted("n", 5123.07, "3b1c-44", 1)),
        ("==beat 5123.07 0.10 0.20 0.30 7 12", Heartbeat("n", 5123.07, (0.1, 0.2, 0.3), 7, 12)),
        ("==beat 5123.07 0.10 0.20 0.30 - -", Heartbeat("n", 5123.07, (0.1, 0.2, 0.3), None)),
        ("==lease me:1:2 7", LeaseChanged("n", "me:1:2", 7)),
        ("==lease - 7", LeaseChanged("n", "", 7)),
        ("==maintenance ", MaintenanceMarkChanged("n", "")),
        ("==maintenance since noon", MaintenanceMarkChanged("n", "since noon")),
        ("==drbd absent", ProcDrbdLine("n", None, "absent")),
        ("==drbd version 8.4.11 1 2", ProcDrbdLine("n", None, "version 8.4.11 1 2")),
        ("==drbd 1: cs:Connected oos:0", ProcDrbdLine("n", 1, "1: cs:Connected oos:0")),
        ("==units  smbd=12 corosync=-", NeedsLook("n", "units", "smbd=12 corosync=-")),
        ("==watching-held other:1:2", OtherSupervisorFound("n", "other:1:2")),
        (
            "==watching-held other:1:2 supervise root@admin1 1766412120",
            OtherSupervisorFound("n", "other:1:2", "supervise root@admin1 1766412120"),
        ),
        ("==something new", NeedsLook("n", "unreadable", "==something new")),
        ("sh: 3: not found", NeedsLook("n", "unreadable", "sh: 3: not found")),
        ("2026-11-23T02:01:19.145407+00:00 exists -", None),
        ("", None),
        (
            "1: lo    inet 10.9.9.9/24 scope global lo\\       valid_lft forever preferred_lft forever",
            NeedsLook("n", "address-added", "10.9.9.9"),
        ),
        ("Deleted 1: lo    inet 10.9.9.9/24 scope global lo", NeedsLook("n", "address-deleted", "10.9.9.9")),
        ("Deleted 1: lo    inet6 fd00::50/64 scope global \\", NeedsLook("n", "address-deleted", "fd00::50")),
        ("[   12.300000] eth0: link becomes ready", None),
    ],
)
def test_a_line(line: str, said: FollowerMessage | None) -> None:
    assert parse_follower_line("n", line) == said


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        (
            "[ 1515.390000] block drbd1: Split-Brain detected but unresolved, dropping connection!",
            LogEventKind.SPLIT_BRAIN,
        ),
        ("[ 1515.39] gfs2: fsid=NASCluster:opt.0: about to withdraw this file system", LogEventKind.WITHDRAW),
        ("[ 1515.39] INFO: task smbd:812 blocked for more than 120 seconds.", LogEventKind.HUNG_TASK),
        (
            "[ 1515.39] blk_update_request: I/O error, dev vdb, sector 2048 op 0x1:(WRITE) flags 0x800",
            LogEventKind.IO_ERROR,
        ),
        ("[ 1515.39] block drbd1: Local IO failed in drbd_endio_write_sec_final. Detaching...", LogEventKind.IO_ERROR),
        ("[ 1515.39] dlm: dlm user daemon left 3 lockspaces", LogEventKind.LOCKS),
        (
            "[  612.014105] linux-nas02 dlm_controld[1721]: 611 fence request 1 pid 1954 nodedown time 1795428161 "
            "ipmi1",
            LogEventKind.LOCKS,
        ),
        (
            "[  438.023007] linux-nas02 corosync[941]:   [KNET  ] host: host: 1 has no active links",
            LogEventKind.MEMBERSHIP,
        ),
        ("[  878.617934] linux-nas01 corosync[1879]:   [QUORUM] Sync members[1]: 1", LogEventKind.MEMBERSHIP),
        (
            "[  900.1] linux-nas01 systemd[1]: smbd.service: Main process exited, code=killed, status=9/KILL",
            LogEventKind.UNIT,
        ),
        ("[  900.1] linux-nas01 systemd[1]: Stopped Samba SMB Daemon.", LogEventKind.UNIT),
    ],
)
def test_a_log_line(line: str, kind: LogEventKind) -> None:
    trouble = classify_log_line(line)
    assert trouble is not None
    assert trouble.kind is kind
    assert parse_follower_line("n", line) == KernelTroubleLogged("n", trouble)


def test_configuring_a_link_is_no_news() -> None:
    assert classify_log_line("[   16.912275] linux-nas01 corosync[750]:   [TOTEM ] Configuring link 0") is None


def folded(text: str, side: ResourceOnNode) -> ResourceOnNode:
    for event in events_from_proc_line("r0", 1, text):
        side = apply_drbd_event(event, side)
    return side


def test_where_there_is_no_events2_proc_drbd_says_it_all() -> None:
    lost = folded("1: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C r----- oos:40", HEALTHY)
    assert (lost.connection, lost.replication) == (ConnectionState.CONNECTING, ReplicationState.OFF)
    assert (lost.role, lost.peer_role, lost.disk, lost.peer_disk) == (
        Role.PRIMARY,
        Role.UNKNOWN,
        DiskState.UP_TO_DATE,
        DiskState.UNKNOWN,
    )
    assert (lost.out_of_sync, lost.identifiers) == (40, None)
    copying = folded("1: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r----- oos:20", lost)
    assert (copying.connected, copying.replication, copying.peer_disk) == (
        True,
        ReplicationState.SYNC_SOURCE,
        DiskState.INCONSISTENT,
    )
    alone = folded("1: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   r----- oos:40", copying)
    assert alone.connection is ConnectionState.MISSING
    frozen = folded("1: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s----- oos:40", HEALTHY)
    assert frozen.suspended
    assert folded("1: cs:Connected ro:Primary/Primary ds:UpToDate/UpToDate C r----- oos:0", HEALTHY) == HEALTHY


@pytest.mark.parametrize("text", ["1: cs:Connected", "1: nonsense", "", "1: cs:Connected ro:Primary ds:UpToDate oos:0"])
def test_half_a_line_of_proc_drbd_says_nothing(text: str) -> None:
    assert events_from_proc_line("r0", 1, text) == ()


def test_with_events2_it_only_counts() -> None:
    event = out_of_sync_event("r0", "1: cs:StandAlone ro:Primary/Unknown ds:Diskless/DUnknown C r----- oos:12")
    assert event is not None
    assert apply_drbd_event(event, HEALTHY) == HEALTHY.changed(out_of_sync=12)
    assert out_of_sync_event("r0", "1: cs:Connected ro:Primary/Primary") is None
