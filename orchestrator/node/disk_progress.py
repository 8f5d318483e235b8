"""Runs a script whose time grows with the size of a disk. Its limit ends it only if its disks stand still for so long."""

from __future__ import annotations

import math
import shlex

import anyio
from attrs import evolve

from orchestrator.config import Config
from orchestrator.node_call import call_node
from orchestrator.remote_command import Command
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.transport import CommandExited, Outcome, OutcomeUnknown, Transport, TransportFailure
from states.model.goal import Step
from states.model.profiles import layer_spec_by_name
from states.model.running_config import Retirement
from states.model.step_definition import WorksOn

COUNT_SCRIPT = read_scripts("node/disk_counters.sh")
SCRIPT = strip_shell_comments(read_scripts("node/disk_counters.sh", "node/disk_progress.sh"))
LAST_LINE = "end_disk_watch $?"
LONGEST_WORK_SECONDS = 7 * 86400.0
LEAST_SECTORS_PER_SECOND = 200
"""100 KiB/s: less than a disk that seeks for every block, and more than the looks of a supervisor read."""
ANSWER_SECONDS = 60.0


def devices_of_step(config: Config, step: Step) -> tuple[str, ...]:
    """The devices whose counters show that a step makes progress; none if its time does not depend on a disk.

    Above DRBD only DRBD's own device counts, because a resync keeps the disk below it busy."""
    if not step.resource:
        stack = config.build_layer_stack() if layer_spec_by_name(step.layer).works_on_disk else None
        layers = () if stack is None else (stack.layer_by_name(step.layer), *stack.layers_below(step.layer))
        resources = sorted({name for layer in layers for name in layer.resources if name})
        return tuple(one for name in resources for one in devices_of_resource(config, name, step.node, WorksOn.DRBD))
    if isinstance(step.args, Retirement):  # its resource may have left cluster.toml
        return (f"/dev/drbd{step.args.stops.minor}",)
    works_on = step.kind.works_on
    return () if works_on is None else devices_of_resource(config, step.resource, step.node, works_on)


def devices_of_resource(config: Config, resource: str, node: str, which: WorksOn) -> tuple[str, ...]:
    """DRBD's devices of a resource on a node, or the disks below them."""
    volumes = config.resource_placement(resource, node).volumes
    if which is WorksOn.DRBD:
        return tuple(f"/dev/drbd{one.minor}" for one in volumes)
    return tuple(
        disk for one in volumes for disk in (one.disk, one.metadata_device_and_index[0]) if disk.startswith("/")
    )


async def run_while_disks_work(transport: Transport, command: Command, devices: tuple[str, ...]) -> Outcome:
    """Run `sh -c SCRIPT`. Its limit begins again as long as these devices work."""
    if not devices:
        return await transport.run(command)
    seconds = math.ceil(command.limit)
    watch = shlex.join(("watch_disks", str(seconds), str(seconds * LEAST_SECTORS_PER_SECOND), *devices))
    argv = ("sh", "-c", "\n".join((SCRIPT, watch, command.argv[2], LAST_LINE)), *command.argv[3:])
    outcome: Outcome = OutcomeUnknown(TransportFailure.TIMEOUT, "no news of the command, and its disks do not work")

    async def give_up_if_node_hangs() -> None:
        await _wait_until_disks_rest(transport, command, devices)
        group.cancel_scope.cancel()

    async with anyio.create_task_group() as group:
        group.start_soon(give_up_if_node_hangs)
        outcome = await transport.run(evolve(command, argv=argv, limit=LONGEST_WORK_SECONDS, idle_limit=command.limit))
        group.cancel_scope.cancel()
    return outcome


async def _wait_until_disks_rest(transport: Transport, command: Command, devices: tuple[str, ...]) -> None:
    """A node with a hanging root disk keeps its connection, and cannot end the script itself."""
    count = f"{COUNT_SCRIPT}\n{shlex.join(('count_sectors', *devices))}\necho $moved_sectors"
    before = b"0\n"
    while True:
        await anyio.sleep(command.limit + ANSWER_SECONDS)
        said = await call_node(transport, command.host, count, limit=ANSWER_SECONDS)
        if not isinstance(said, CommandExited) or said.code or said.stdout == before:
            return
        before = said.stdout
