"""Asks a node with the functions of `look.sh`, and reads its kernel log: why connections broke, and what file systems
report."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence

from orchestrator.drbd.connection_log import STAMP
from orchestrator.node_call import ask_each, script_output
from orchestrator.remote_command import CommandEffect
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.subjects.symptoms.facts import BreakCause, ConnectionBreak

Line = tuple[float, str]
"""Seconds since the boot, and the message."""
BROKE = re.compile(
    r"conn\( (?!WFReportParams|WFConnection|Connecting|Unconnected|Disconnecting|TearDown)\w+ -> "
    r"(?:NetworkFailure|BrokenPipe|Timeout|ProtocolError) \)"
)
CAUSES = {
    BreakCause.CHANGED_BUFFER: re.compile("Digest mismatch, buffer modified"),
    BreakCause.WRONG_DIGEST: re.compile("Digest integrity check FAILED"),
    BreakCause.SEND_TIMEOUT: re.compile("(?:sock_sendmsg|sending) time expired|Remote failed to finish a request"),
    BreakCause.SILENT_PEER: re.compile("PingAck did not arrive"),
}
REASON_SECONDS = 10.0
"""A reason stands at most so long before its break."""
ROUTINE = re.compile(r"^orchestrate|\w\( \S+ -> \S+ \)|\bIN=\S* OUT=|^audit: (?!.*(?i:denied))|^[0-9a-f]{8}: |^systemd")
"""Our own marks, DRBD's changes of state, packets that a firewall logs, audit records, dumps, and systemd's lines."""
QUOTED_LINES = 5


def parse_kernel_lines(text: str) -> list[Line]:
    """Of the output of `dmesg`."""
    return [(float(found[1]), found[2].strip()) for found in map(STAMP.match, text.splitlines()) if found]


def find_breaks(lines: Sequence[Line], resource: str, minors: Iterable[int], now: float) -> Iterator[ConnectionBreak]:
    """The oldest first. `now`: the node's uptime."""
    devices = "|".join(map(str, minors))
    ours = re.compile(rf"(?:(?:drbd|d-con) {re.escape(resource)}(?:[ /][^:]*)?|(?:block )?drbd(?:{devices})): (.*)")
    before: list[Line] = []
    for at, words in ((at, found[1]) for at, line in lines if (found := ours.match(line))):
        if BROKE.search(words):
            recent = [said for then, said in reversed(before) if at - then < REASON_SECONDS]
            known = ((cause, said) for cause, message in CAUSES.items() for said in recent if message.search(said))
            yield ConnectionBreak(resource, max(now - at, 0), *next(known, (BreakCause.OTHER, [*recent, words][0])))
            before = []
        elif not ROUTINE.search(words):
            before.append((at, words))


def last_damage_report(lines: Sequence[Line], device: str) -> str:
    """What the file system on a device has said of damage since it was mounted; "" if nothing."""
    found = ""
    for _, words in lines:
        if words.startswith((f"XFS ({device}): Mounting", f"EXT4-fs ({device}): mounted")):
            found = ""
        elif re.match(rf"EXT4-fs error \(device {device}\)|XFS \({device}\): .*(?:[Cc]orruption|CRC error)", words):
            found = words
    return found


def first_withdrawal(lines: Sequence[Line], table: str) -> str:
    """Why the GFS2 with this lock table has given up; "" if it has not."""
    gives_up = re.compile(rf"gfs2: fsid={re.escape(table)}\.\w+: (fatal: .*|.*withdraw.*)")
    return next((found[1] for _, words in lines if (found := gives_up.match(words))), "")


def lines_of_last(seconds: float, lines: Sequence[Line]) -> list[str]:
    """What is worth quoting of the end of the log."""
    recent = (words for at, words in lines if at >= lines[-1][0] - seconds and words and not ROUTINE.search(words))
    return list(dict.fromkeys(recent))[-QUOTED_LINES:]


SCRIPT = read_scripts("subjects/symptoms/look.sh")
LIMIT_SECONDS = 20.0
Calls = Sequence[tuple[str, ...]]


async def ask_node(
    transport: Transport, node: str, calls: Calls, effect: CommandEffect = CommandEffect.READ
) -> OutputSections:
    """What the calls print. An answer that is not whole has no sections."""
    if not calls:
        return OutputSections()
    script = "\n".join((SCRIPT, *map(shlex.join, calls), "end_symptoms"))
    sections = OutputSections.parse(await script_output(transport, node, script, effect=effect, limit=LIMIT_SECONDS))
    return sections if sections.whole else OutputSections()


async def ask_nodes(transport: Transport, calls: Mapping[str, Calls]) -> dict[str, OutputSections]:
    """The same on several nodes at once."""
    return await ask_each(calls, lambda node: ask_node(transport, node, calls[node]))
