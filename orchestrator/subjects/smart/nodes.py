"""The calls that read the disks of a node, and start their self-tests."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.node_call import call_node, printed_by, script_output
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.subjects.smart.look import parse_disks, record_text
from orchestrator.subjects.smart.smart import SLEEPS_CODE, parse_smart
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import NodeFacts
from states.subjects.smart.facts import Disk, NodeDisks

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
