"""Converts the output of `look.sh`: follows LVM, md and partitions down to the physical disks."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

from attrs import asdict, evolve, frozen

from orchestrator.config import Config
from orchestrator.node_call import call_node, printed_by, script_output
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.subjects.smart.smart import SLEEPS_CODE, parse_smart
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import NodeFacts
from states.subjects.smart.facts import Array, Disk, NodeDisks, Smart, SmartRecord

PHYSICAL_NAME = re.compile(r"sd[a-z]+|nvme[0-9]+n[0-9]+")
MEMBER_STATE = re.compile(r"md/dev-(.+)/state")


def record_text(record: SmartRecord) -> str:
    """Return the line that a node keeps."""
    return json.dumps(asdict(record))


def _parse_record(text: str, identity: str) -> SmartRecord | None:
    """None if the record is that of another disk, or of another release. The disk is then asked again."""
    try:
        values = json.loads(text)
        smart: dict[str, Any] = {
            key: tuple(one) if isinstance(one, list) else one for key, one in values["smart"].items()
        }
        record = SmartRecord(**values | {"smart": Smart(**smart)})
    except (ValueError, TypeError, KeyError):
        return None
    return record if record.identity == identity else None


@frozen
class _Devices:
    """The values of each block device, by its name."""

    values: dict[str, dict[str, str]]

    def below(self, name: str) -> list[str]:
        return self.values.get(name, {}).get("below", "").split()

    def walk(self, name: str, *, is_mirrored: bool = False) -> Iterator[tuple[str, bool]]:
        """Yield this device and all below it, each with whether an array above it can lose a disk."""
        yield name, is_mirrored
        values = self.values.get(name, {})
        is_whole = values.get("md/degraded") == "0" and _count(values, "md/raid_disks") > 1
        failed = self.members(name, faulty=True)
        for one in self.below(name):
            yield from self.walk(one, is_mirrored=is_mirrored or is_whole or one in failed)

    def members(self, name: str, *, faulty: bool) -> list[str]:
        states = ((MEMBER_STATE.fullmatch(key), value) for key, value in self.values.get(name, {}).items())
        return [found[1] for found, state in states if found and ("faulty" in state.split(",")) == faulty]

    def disks_below(self, names: list[str]) -> tuple[str, ...]:
        return tuple(dict.fromkeys(one for name in names for one, _ in self.walk(name) if not self.below(one)))


def _count(values: dict[str, str], key: str) -> int:
    """md writes "3 (2)" during a reshape."""
    found = re.match(r"[0-9]+", values.get(key, ""))
    return int(found[0]) if found else 0


def parse_disks(node: str, text: str, *, is_root: bool) -> NodeDisks | None:
    """None if the answer was cut off."""
    said = OutputSections.parse(text)
    if not said.whole:
        return None
    devices = _Devices(
        {
            heading.removeprefix("device "): dict(line.partition("=")[::2] for line in body.splitlines())
            for heading, body in said.found.items()
            if heading.startswith("device ")
        }
    )
    tops = [heading.split()[1:] for heading in said.found if heading.startswith("top ")]
    reached = [(use, *one) for use, top in tops for one in devices.walk(top)]
    with_data = {name for use, name, _ in reached if use == "data"}
    bare = {name for use, name, is_mirrored in reached if not is_mirrored and (use == "data" or name not in with_data)}
    obstacle = "smartctl is not installed" * (said.get("smartctl") is None) if is_root else "only root can ask"
    disks = tuple(
        _disk(name, values, obstacle, has_data=name in with_data, is_mirrored=name not in bare)
        for name, values in devices.values.items()
        if not devices.below(name) and "md/level" not in values
    )
    arrays = tuple(
        Array(
            name,
            values["md/level"],
            _count(values, "md/raid_disks"),
            _count(values, "md/degraded"),
            values.get("md/sync_action", "idle"),
            devices.disks_below(devices.members(name, faulty=True)),
            devices.disks_below(devices.members(name, faulty=False)),
            name in with_data,
        )
        for name, values in devices.values.items()
        if "md/level" in values
    )
    return NodeDisks(node, said.ended, disks, arrays)


def _disk(name: str, values: dict[str, str], obstacle: str, *, has_data: bool, is_mirrored: bool) -> Disk:
    serial = values.get("ID_SERIAL_SHORT") or values.get("device/serial") or values.get("serial", "")
    identity = serial or values.get("diskseq", "")
    return Disk(
        name,
        identity,
        values.get("ID_MODEL", "").replace("_", " ") or values.get("device/model", ""),  # sysfs has only 16 letters
        serial,
        has_data,
        is_mirrored,
        is_sata=values.get("device/vendor") == "ATA",
        is_suspended=values.get("device/power/runtime_status") == "suspended",
        why_unasked=obstacle if PHYSICAL_NAME.fullmatch(name) else "such a device has no SMART",
        record=_parse_record(values.get("record", ""), identity),
    )


LOOK_SCRIPT = read_scripts("subjects/smart/look.sh") + '\nshow_disks "$@"'
SMART_SCRIPT = read_scripts("subjects/smart/smart.sh")
SECONDS_FOR_DISK = 25.0


def _device_type(disk: Disk) -> str:
    """Many NVMe disks refuse smartctl 7.4 their log of self-tests, unless it asks for all namespaces."""
    return "sat" if disk.is_sata else "nvme,0xffffffff" if disk.name.startswith("nvme") else "auto"


@frozen
class DiskNodes:
    """`root`: where the nodes have /sys, /proc, /dev and /run."""

    config: Config
    transport: Transport
    root: str = ""

    async def read(self, seen: NodeFacts, *, fresh: bool = False) -> NodeDisks | None:
        """Read a node's arrays and disks; None if it does not answer. smartctl runs only for the disks whose last answer
        is old, or with `fresh`, and the node remembers its answers for all who ask."""
        node = seen.name
        command = builtin_command(node, LOOK_SCRIPT, (self.root, *self._data_disks(node)), CommandEffect.READ, 20)
        found = parse_disks(node, printed_by(await self.transport.run(command)), is_root=not seen.user)
        if found is None or not (due := [one for one in found.disks if one.is_reading_due(found.uptime, fresh=fresh)]):
            return found
        said = await self._run_smartctl(node, due, CommandEffect.READ, "--all", "--log=devstat")
        if len(said) < len(due):
            return None
        asked = {one.name: one.with_answer(parse_smart(*said[one.name]), found.uptime) for one in due}
        await self._keep(node, list(asked.values()))
        return evolve(found, disks=tuple(asked.get(one.name, one) for one in found.disks))

    async def start_self_tests(self, node: NodeDisks, disks: Sequence[Disk], kind: str) -> None:
        """Start the tests. Each disk counts as testing until it says otherwise. One that sleeps is tried again with
        its next reading."""
        said = await self._run_smartctl(node.node, disks, CommandEffect.IDEMPOTENT, f"--test={kind}")
        marked = []
        for disk, record in ((one, one.record) for one in disks if one.record is not None):
            if said.get(disk.name, ("", 0))[1] == SLEEPS_CODE:
                marked.append(evolve(disk, record=evolve(record, smart=evolve(record.smart, hours_since_tests=None))))
            else:
                smart = evolve(record.smart, is_testing=True)
                marked.append(evolve(disk, record=evolve(record, smart=smart, test_started=node.uptime)))
        await self._keep(node.node, marked)

    def _data_disks(self, node: str) -> list[str]:
        volumes = (one for name in self.config.resource for one in self.config.resource_placement(name, node).volumes)
        paths = (path for one in volumes for path in (one.disk, one.metadata_device_and_index[0]))
        return [path for path in paths if path.startswith("/")]

    async def _run_smartctl(
        self, node: str, disks: Sequence[Disk], effect: CommandEffect, *options: str
    ) -> dict[str, tuple[str, int]]:
        """Return the output and the exit code for each disk; nothing if the connection has failed."""
        calls = [("run_smartctl", one.name, _device_type(one), *options) for one in disks]
        limit = SECONDS_FOR_DISK * len(disks)
        text = await script_output(self.transport, node, SMART_SCRIPT, *calls, effect=effect, limit=limit)
        said = OutputSections.parse(text)
        codes = {one.name: said.get(f"code {one.name}") or "" for one in disks}
        return {name: (said.get(f"said {name}") or "", int(code)) for name, code in codes.items() if code.isdecimal()}

    async def _keep(self, node: str, disks: Sequence[Disk]) -> None:
        """If this fails, the disks are only asked again sooner."""
        calls = [("keep_smart_record", self.root, one.name, record_text(one.record)) for one in disks if one.record]
        await call_node(self.transport, node, SMART_SCRIPT, *calls, effect=CommandEffect.IDEMPOTENT)
