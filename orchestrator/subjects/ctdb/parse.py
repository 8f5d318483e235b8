"""Reads the state of ctdb and of its addresses from a look. Pure."""

from __future__ import annotations

import re

from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.state_reader_helpers import (
    DOWN,
    FAILED,
    STARTING,
    TIMED_OUT_CODE,
    UNKNOWN,
    UP,
    StateAndDetail,
    is_daemon_running,
)
from orchestrator.subjects.ctdb.files import wished_addresses
from orchestrator.subjects.setup.parse import read_config_files
from orchestrator.text.output_sections import OutputSections
from states.model.address_move import NO_MOVE, AddressMove, Unreached
from states.model.facts import LayerFact
from states.model.program_version import UNKNOWN_VERSION, ProgramVersion

FLAGS_OF_ADDRESSES = frozenset({"UNHEALTHY", "DISABLED"})
"""With these, a node shares locks and gets no address."""


def ctdb_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """Up if smbd can use it. It may take a minute until ctdb answers."""
    runs = is_daemon_running(sections, "ctdb")
    if not runs:
        return (UNKNOWN, "not seen") if runs is None else (DOWN, "ctdb does not run")
    if sections.get("ctdb-hangs") is not None:
        return FAILED, "ctdbd hangs, which can also stop the other node's SMB clients"
    flags, text = _node_flags(sections), sections.get("ctdb") or ""
    if flags is None:
        said = (re.sub(r"(?m)^code \d+$", "", text).strip().splitlines() or ["it says nothing"])[0]
        return STARTING, "ctdb does not answer" if TIMED_OUT_CODE.search(text) else said
    if flags and not (FLAGS_OF_ADDRESSES.issuperset(flags) and sections.get("ctdb-runstate") == "RUNNING"):
        return STARTING, "|".join(flags)
    if (undone := _undone_change(sections, expected)) and _has_current_files(sections, expected):
        return FAILED, undone
    return UP, "it shares the locks" if flags else "OK"


def _node_flags(sections: OutputSections) -> list[str] | None:
    """From `ctdb nodestatus`; None if that did not tell."""
    text = sections.get("ctdb") or ""
    mine = re.search(r"pnn:\d+ \S+\s+(\S.*?)\s*\(THIS NODE\)", text)
    if mine is None:
        return [] if "\ncode 0" in f"\n{text}" else None
    return [] if mine[1] == "OK" else mine[1].split("|")


def _undone_change(sections: OutputSections, expected: ExpectedStack) -> str:
    """What `start_ctdb` still has to do for a ctdb that runs."""
    samba = expected.config.samba
    if sections.get("ctdb-merging") is not None:
        return "it lacks users of this node's plain Samba"
    if sections.get("ctdb-asks-smbd") is not None and not samba.addresses:
        return "it has addresses, and cluster.toml has none"
    if (sections.get("ctdb-name") or "-") != (samba.name or "-"):
        return "the server's new name does not have the SID yet"
    return ""


def _has_current_files(sections: OutputSections, expected: ExpectedStack) -> bool:
    """Until a changed cluster.toml is applied, clients are served as before."""
    return read_config_files("files", sections, expected).state is UP


def count_plain_users(sections: OutputSections) -> int | None:
    """How many users the node's plain Samba has; None unless it has served, and never with ctdb."""
    text = sections.get("plain-users") or ""
    return int(text) if text.isdecimal() else None


def addresses_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """Up if ctdb may put addresses on this node. The other node may have all of them."""
    runs, held_text, listed = (
        is_daemon_running(sections, "ctdb"),
        sections.get("addresses-held"),
        sections.get("addresses-listed"),
    )
    if runs is None or held_text is None or listed is None:
        return UNKNOWN, "not seen"
    held = ", ".join(held_addresses(sections))
    flags, lost = _node_flags(sections), (sections.get("addresses-lost-interfaces") or "").split()
    why = (
        "ctdb does not run"
        if not runs
        else "smbd does not run"
        if not is_daemon_running(sections, "smbd")
        else "the node is disabled in ctdb"
        if "DISABLED" in (flags or ())
        else f"ctdb names the network card {lost[0]}, which this node no longer has"
        if lost
        else "ctdb lacks the addresses of cluster.toml"
        if not listed or (not _lists_wished_addresses(listed, expected) and _has_current_files(sections, expected))
        else ""
    )
    if why:
        return (FAILED, f"it has {held}, but {why}") if held else (DOWN, why)
    if flags is None:
        return (STARTING if held else DOWN), "ctdb does not answer"
    if flags:
        complaint = re.search(r"OUTPUT: *(.+)", sections.get("ctdb-monitor") or "")
        return STARTING, "|".join(flags) + (f": {complaint[1]}" if complaint else "")
    return UP, f"it has {held}" if held else "it has none, and can take them"


def addresses_fact(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
    """The layer `addresses`."""
    noted, nodes = (sections.get("addresses-cut-off") or "").split(), expected.config.storage_nodes
    cut_off = tuple(node for node in nodes if ("here" if node == expected.node else "there") in noted)
    state, detail = addresses_state(sections, expected)
    held, moved = held_addresses(sections), recorded_move(sections)
    waits = state is UP and not held and sections.get("addresses-wait") is not None
    return LayerFact(name, state, detail, held=held, moved=moved, cut_off=cut_off, failback_waits=waits)


def held_addresses(sections: OutputSections) -> tuple[str, ...]:
    """The addresses that ctdb has put on this node, without their prefixes."""
    return tuple(address.partition("/")[0] for address in _interface_by_address(sections.get("addresses-held") or ""))


def listed_addresses(sections: OutputSections) -> tuple[str, ...]:
    """The addresses in ctdb's file on this node, without their prefixes."""
    return tuple(address.partition("/")[0] for address in _interface_by_address(sections.get("addresses-listed") or ""))


def recorded_move(sections: OutputSections) -> AddressMove:
    """The node's record of a move."""
    words = (sections.get("addresses-moved") or "").split()
    unreached = next((one for one in Unreached if one.value in words[1:]), None)
    return AddressMove(words[0], tuple(words[1:-1] if unreached else words[1:]), unreached) if words else NO_MOVE


def _interface_by_address(text: str) -> dict[str, str]:
    return dict(re.findall(r"^\s*([^#\s]+)[ \t]+(\S+)", text, re.MULTILINE))


def _lists_wished_addresses(text: str, expected: ExpectedStack) -> bool:
    listed, interface = _interface_by_address(text), expected.config.samba.interface
    return set(listed) == set(wished_addresses(expected.config)) and (
        not interface or {*listed.values()} == {interface}
    )


def ctdb_version(sections: OutputSections) -> ProgramVersion | None:
    """Return the installed and the running version of ctdb. ctdb compares the first two numbers (`AllowMixedVersions`
    in ctdb-tunables(7))."""
    return _parse_version(sections.get("version ctdbd") or "", "ctdb", r"([0-9]+\.[0-9]+)\b.*")


def smbd_version(sections: OutputSections) -> ProgramVersion | None:
    """Return the installed and the running version of smbd. A clustered smbd compares the whole text, so each update of
    the distribution counts (`allow unsafe cluster upgrade` in smb.conf(5))."""
    return _parse_version(sections.get("version smbd") or "", "Samba", r"Version ([0-9].*)")


def _parse_version(text: str, program: str, pattern: str) -> ProgramVersion | None:
    """Parse the installed and the running version of a program. Returns None if the version was not seen, or if any
    version may run beside this one."""
    said = dict(line.partition(" ")[::2] for line in text.splitlines())
    installed = re.fullmatch(pattern, said.get("installed", ""))
    running = re.fullmatch(pattern, said.get("running", said.get("installed", "")))
    if installed is None or running is None:
        return None
    return ProgramVersion(
        f"{program} {installed[1]}", UNKNOWN_VERSION if "replaced" in said else f"{program} {running[1]}"
    )
