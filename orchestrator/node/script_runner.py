"""Round trips to one node: a look, or steps and the look that follows them, in one far-side shell each.

`NodeReply` is what came back: facts (UNREACHABLE if nothing trustworthy came), the steps' codes and node-side times,
and the lease. An answer never says that a step "worked".
"""

from __future__ import annotations

import copy
import re
import shlex
from collections.abc import Callable
from functools import cache, partial
from typing import Protocol

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.config.sections import service_records_from_config
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.look import ExpectedResource, refresh_resync_counters
from orchestrator.drbd.room import mixed_devices_variable, sized_devices_variable
from orchestrator.drbd.step_call import OutgoingStep
from orchestrator.drbd.steps import external_metadata_variable, tie_breaker_shell_variables
from orchestrator.errors import StepFailedError
from orchestrator.layers.layer_driver_types import ExpectedStack, StepContext
from orchestrator.layers.profiles import (
    MODERN_PROFILE,
    SERVICE_PROFILE,
    expected_stack,
    layer_step_scripts,
    profile_of,
    stack_probe_shell_text,
)
from orchestrator.node import boot_facts_parser as boot_probe
from orchestrator.node import look
from orchestrator.node.client_access import client_endpoints, mounts_served_by_samba
from orchestrator.node.disk_progress import devices_of_resource, devices_of_step, run_while_disks_work
from orchestrator.node.lease import (
    LEASE_TTL_SECONDS,
    LeaseHeldByOther,
    parse_lease_held,
    parse_lease_requester,
    parse_newer_record_format,
    parse_taken_lease_epoch,
    parse_unwritable_lease_disk,
    parse_user_denied_lease,
)
from orchestrator.node.steps import CALLS, step_shell_command, step_timeout_seconds, store_upload_command
from orchestrator.node.steps import SCRIPT as ACT_SCRIPT
from orchestrator.node.taking_turns import TakingTurns
from orchestrator.node_call import call_node, script_output
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts, shorten_script, strip_shell_comments
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import (
    CommandExited,
    CommandNotSent,
    KilledBySignal,
    Outcome,
    OutcomeUnknown,
    Transport,
    TransportFailure,
)
from states.health.boot_facts import BootFacts
from states.model.facts import NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Step
from states.model.per_volume_facts import map_volumes
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskContents, Node
from states.model.step_definition import WorksOn

LEASE_SCRIPT = read_scripts("node/look.sh", "node/lease.sh")
LOOK_TIMEOUT_SECONDS = 60.0
"""Seconds a look may take on the node."""

BOOT_LOOK_TIMEOUT_SECONDS = 240.0
"""Seconds that a look at the boot may take. It asks systemd and LVM, which are slow on a busy node."""


@frozen
class StepResult:
    """The outcome of one step: exit code and output of its tool, and the node's uptime before and after, in seconds."""

    key: str
    code: int
    began: float
    ended: float
    text: str


@frozen
class NodeReply:
    """What came back from one round trip. `sent`: False only if the command certainly never started.

    `began`: the node's uptime, seconds, when the look began: with steps, after the last of them.
    """

    facts: NodeFacts
    results: tuple[StepResult, ...] = ()
    held: LeaseHeldByOther | None = None
    epoch: int | None = None
    firewall: str = ""
    sent: bool = True
    authkey: str = field(default="", repr=False)
    began: float = 0.0
    wanted: str = ""  # a command that asks for our lease, where we are one that yields it
    unwritten: str = ""  # the disk that could not keep our lease
    forbidden: str = ""  # who may not write it, being no root
    newer: str = ""  # the format of the node's records, if only a newer version knows it


class LookAfterSteps(Protocol):
    """Looks at a node in a round trip of its own, after steps have ended with these results."""

    async def __call__(self, node: str, results: tuple[StepResult, ...], *, connected: bool) -> NodeReply:
        """Look at the node. See NodeScriptRunner.look_after_steps."""
        ...


class NodeScriptRunner:
    """Builds the far-side scripts for a cluster and reads what they print. `clock`: monotonic seconds. `who`: the text
    that others see about our lease (`lease.describe_this_run`)."""

    def __init__(
        self, config: Config, transport: Transport, clock: Callable[[], float], compare: bool = True, who: str = ""
    ) -> None:
        self.config = config
        self.transport = transport
        self.who = who
        self.look_seconds = LOOK_TIMEOUT_SECONDS  # a run that waits for a slow node raises it
        self._clock = clock
        file = cache(partial(render_resource_file, config))  # every look asks for it again
        self._file = file if compare else None
        self._expected = {name: self._build_expected_resources(name) for name in config.node_names}
        self._stacks = {name: expected_stack(config, name) for name in config.node_names}
        self._readers = {name: look.readers_of_subjects(config, name) for name in config.node_names}
        looks, acts = (tuple(map(shorten_script, scripts)) for scripts in _probe_and_action_scripts(config))
        self._calls: dict[tuple[str, bool, bool], str] = {}
        self._look_script, self._script = "\n".join(looks), "\n".join((*looks, *acts, f"lease_who={shlex.quote(who)}"))
        self._lease_script = f"{shorten_script(LEASE_SCRIPT)}\nlease_who={shlex.quote(who)}"

    def with_config(self, config: Config) -> NodeScriptRunner:
        """Return a runner over the same connections, for another configuration of the same nodes."""
        return NodeScriptRunner(config, self.transport, self._clock, who=self.who)

    def in_turns(self) -> NodeScriptRunner:
        """Return a runner over the same connections, for many questions at once. No take-over may use it."""
        runner = copy.copy(self)
        runner.transport = TakingTurns(self.transport)
        return runner

    def daemon_names(self, node: str) -> tuple[str, ...]:
        """The daemons of this node's stack, as systemd names their units; of the original stack, as the kernel names
        their processes."""
        stack = self._stacks[node]
        return () if stack is None else stack.services

    def expected_resources(self, node: str) -> tuple[ExpectedResource, ...]:
        """Return the resources that a look at this node is compared with."""
        return self._expected[node]

    def _build_expected_resources(self, node: str) -> tuple[ExpectedResource, ...]:
        config = self.config
        peer = next(name for name in config.storage_nodes if name != node)
        there = {name: config.resource_placement(name, peer) for name in config.resource}
        ties = {name: config.tie_breaker_node(name) for name in config.resource}
        further = {
            name: tuple(
                config.resource_placement(name, one).address
                for one in (*config.storage_nodes, ties[name])
                if one not in ("", node, peer)
            )
            for name in config.resource
        }
        return tuple(
            ExpectedResource(
                name,
                self.config.minor_of(name, node),
                self.config.backing_disk_of(name, node),
                None if self._file is None else partial(self._file, name),
                there[name].address,
                there[name].port,
                section.skip_initial_sync,
                self.config.firewall_ports(name),
                self.config.given.get(name, frozenset()),
                peer,
                ties[name],
                further[name],
                name in self.config.found,
                self.config.resource_placement(name, node).volumes,
                config.cluster.wants_drbd_9,
            )
            for name, section in self.config.resource.items()
            if node in (*config.storage_nodes, ties[name])
        )

    def _cached_look_command(self, node: str, zeros: bool, *, contents: bool = True) -> str:
        """The look at a node; the same in every round trip."""
        key = node, zeros, contents
        if key not in self._calls:
            self._calls[key] = self._build_look_command(*key)
        return self._calls[key]

    def _build_look_command(self, node: str, zeros: bool, contents: bool) -> str:
        """Build the shell text that looks at a node. `peer_id`: the other node's number in the resource files we write
        (DRBD 9)."""
        words = ["look"]
        read = "0" if contents else "-"
        for one in self.expected_resources(node):
            for label, place in one.labelled_volumes:
                words += [label, str(place.minor), place.disk, str(one.port), "1" if one.zeros and zeros else read]
        above = stack_probe_shell_text(self._stacks[node])
        others = [number for number, name in enumerate(self.config.storage_nodes) if name != node]
        peer_id = f"peer_id={others[0]}; " if node in self.config.storage_nodes else ""
        if peer_id and len(others) > 1:
            copies = " ".join(
                f"{name}:{peer}={self.config.drbd_node_id(name, peer)}"
                for name in self.config.resource
                for peer in sorted(self.config.storage_nodes, key=partial(self.config.drbd_node_id, name))
                if peer != node
            )
            peer_id += f"copies={shlex.quote(copies)}; "
        parts = " ".join(
            f"{one.resource}:{part.kind}:{part.name}"
            for one in service_records_from_config(self.config)
            for part in one.parts
        )
        above += f"named={shlex.quote(f' {parts} ')}; " if parts else ""
        above += sized_devices_variable(self.config, node) + mixed_devices_variable(self.config, node)
        above += "on_nodes=yes; " if self.config.supervise.on_nodes else ""
        above += "wants_9=yes; " if self.config.cluster.wants_drbd_9 else ""
        tie_breaker = tie_breaker_shell_variables(self.config, node)
        return f"{above}{peer_id}{tie_breaker}{external_metadata_variable(self.config, node)}{shlex.join(words)}"

    async def look_at_node(self, node: str, zeros: bool = False) -> NodeReply:
        """Look, and change nothing. `zeros`: for a forecast, expect that a disk with blank samples is all zeros. Only a
        run that is to skip the first copy reads that disk to its end."""
        script = f"{self._look_script}\n{self._cached_look_command(node, zeros=False)}"
        reply = await self._run_script_and_parse(node, script, CommandEffect.READ, self.look_seconds)
        skipping = self._resources_without_first_copy(node) if zeros else ()
        if not skipping:
            return reply
        sides = tuple(
            (name, map_volumes(side, _expect_zeros) if name in skipping else side) for name, side in reply.facts.sides
        )
        return evolve(reply, facts=evolve(reply.facts, sides=sides))

    async def fetch_boot_facts(self, node: str) -> BootFacts:
        """Fetch what a boot of this node starts, and change nothing. The facts are unread if the node does not
        answer."""
        mounts = list(self.config.mounts.values())
        volumes = (
            volume for one in self.expected_resources(node) if one.tie != node for volume in one.labelled_volumes
        )
        disks = [word for label, place in volumes for word in (label, str(place.minor), place.disk)]
        scripts = dict.fromkeys(
            (
                look.SCRIPT,
                *MODERN_PROFILE.look_scripts,
                boot_probe.SCRIPT,
                *_probe_and_action_scripts(self.config)[0],
            )
        )
        samba = self.config.samba if self.config.share else None
        clustered = samba.smb_conf if samba is not None and samba.clustering == "ctdb" else ""
        shared = f"shared={shlex.quote(' '.join(mounts_served_by_samba(self.config)))}"
        ports = " or ".join(
            f"sport = :{port} or dport = :{port}"
            for port in sorted({one.port for one in self.expected_resources(node)})
        )
        calls = (
            f"clustered={shlex.quote(clustered)}",
            shared,
            f"ports={shlex.quote(ports)}",
            shlex.join(("look_boot", *mounts, "--", *disks)),
        )
        script = "\n".join((*scripts, "which_generation", *calls))
        text = await script_output(self.transport, node, script, limit=BOOT_LOOK_TIMEOUT_SECONDS)
        return boot_probe.parse_boot_facts(node, text, self._clock(), tuple(client_endpoints(self.config, node)))

    async def fetch_resync_counters(self, facts: NodeFacts) -> NodeFacts:
        """Fetch only the counters of a resync that is watched. That needs no fork on an 8.x node. If the node does not
        answer, the facts stay as they are."""
        script = f"{look.SCRIPT}\n{shlex.join(('glance', *self.config.resource))}"
        outcome = await call_node(self.transport, facts.name, script, limit=20.0, may_repeat=True)
        if not isinstance(outcome, CommandExited):
            return facts
        return refresh_resync_counters(
            facts, decode_and_sanitize(outcome.stdout), self.expected_resources(facts.name), self._clock()
        )

    async def take_lease_and_look(
        self, node: str, holder: str, over: str = "-", zeros: bool = False, *, contents: bool = False
    ) -> NodeReply:
        """Take or renew the lease and look. Blank disks are read again only by a run's first look (`zeros`), or where
        that one did not see them blank (`contents`)."""
        look_call = self._cached_look_command(node, zeros, contents=zeros or contents)
        lines = [self._script, shlex.join(("lease_take", holder, str(LEASE_TTL_SECONDS), over)), "tidy=yes", look_call]
        return await self._run_script_and_parse(
            node, "\n".join(lines), CommandEffect.IDEMPOTENT, self.look_seconds, self._disks_read_whole(node, zeros)
        )

    async def try_take_lease(self, node: str, holder: str, over: str) -> NodeReply:
        """Try to take the lease without a look, because a waiting run tries often. The facts of the answer mean
        nothing."""
        script = "\n".join((self._lease_script, shlex.join(("lease_take", holder, str(LEASE_TTL_SECONDS), over))))
        return await self._run_script_and_parse(node, script, CommandEffect.IDEMPOTENT, 20.0)

    async def renew_lease(self, node: str, holder: str, epoch: int) -> Outcome:
        """Renew the lease, if it is still ours. A lease that was lost or given back is not taken again."""
        script = "\n".join(
            (self._lease_script, shlex.join(("lease_take", holder, str(LEASE_TTL_SECONDS), "-", str(epoch))))
        )
        return await call_node(self.transport, node, script, effect=CommandEffect.IDEMPOTENT, limit=20.0)

    async def release_lease(self, node: str, holder: str) -> Outcome:
        """Give the lease back."""
        script = "\n".join((self._lease_script, shlex.join(("lease_drop", holder))))
        return await call_node(self.transport, node, script, effect=CommandEffect.IDEMPOTENT, limit=20.0)

    async def clear_powered_off_marks(self, node: str, others: tuple[str, ...]) -> Outcome:
        """Tell a node that these other ones run again. Beside services no lock manager tells it."""
        script = "\n".join((self._script, shlex.join(("run_again", *others))))
        return await call_node(self.transport, node, script, effect=CommandEffect.IDEMPOTENT, limit=20.0)

    async def set_maintenance_mark(self, node: str, words: str, mark: str = "maintenance") -> Outcome:
        """Write a mark on the node that tells a supervisor to leave it alone; the words "-" remove the mark.

        `mark`: "maintenance", or "taken-down", which `orchestrate down` sets and `up` removes. Removing one keeps the
        other."""
        script = "\n".join((self._script, shlex.join(("stand", mark, words))))
        return await call_node(self.transport, node, script, effect=CommandEffect.IDEMPOTENT, limit=20.0)

    async def run_steps(
        self,
        node: str,
        steps: tuple[tuple[Step, str], ...],
        sender: StepContext,
        holder: str,
        epoch: int,
        look: LookAfterSteps | None = None,
    ) -> NodeReply:
        """Carry out steps (each with its op-id) in order, renewing the lease first, then look. `look`: how, if not in
        the same shell."""
        places = tie_breaker_shell_variables(self.config, node) + external_metadata_variable(self.config, node)
        calls = [CALLS[step.kind] for step, _ in steps]
        dropped = not self.config.has_services and any(call.stops_service for call in calls)
        more = (*SERVICE_PROFILE.look_scripts, *SERVICE_PROFILE.act_scripts) if dropped else ()
        for step, _ in steps:
            try:  # the step itself says what is wrong with an upload that has failed
                if (archive := CALLS[step.kind].archive) is not None:
                    await self.transport.run(store_upload_command(node, await archive(OutgoingStep(step, sender))))
            except StepFailedError as error:
                seen = await self.look_after_steps(node, holder, connected=False)
                return evolve(seen, results=(StepResult(step.key, 1, seen.began, seen.began, str(error)),))
        of_layers = dict.fromkeys(path for step, _ in steps for path in layer_step_scripts(step, self.config))
        lines = [
            *map(strip_shell_comments, more),
            self._script,
            *(strip_shell_comments(read_scripts(path)) for path in of_layers),
            *map(read_scripts, dict.fromkeys(path for call in calls for path in call.scripts)),
            f"{places}which_generation",
            shlex.join(("lease_take", holder, str(LEASE_TTL_SECONDS), "-")),
        ]
        connected = any(step.kind.connects for step, _ in steps)
        lines.append("" if connected else "brief=yes")
        lines += [
            f"{'act_next' if step.follows else 'act'} {shlex.join((step.key, holder, str(epoch)))} "
            f"{step_shell_command(step, sender, op)}"
            for step, op in steps
        ]
        zeros = connected and not self._was_read_as_zeros(sender.facts.node(node))
        lines.append(self._cached_look_command(node, zeros, contents=False) if look is None else "")
        lines.append(shlex.join(("lease_wanted", holder)))  # who asked meanwhile goes before the next step
        answer = await self._run_step_script(node, "\n".join(lines), [step for step, _ in steps], zeros)
        if look is None or answer.epoch is None or answer.held is not None:
            return answer
        return evolve(await look(node, answer.results, connected=connected), results=answer.results)

    async def _run_step_script(self, node: str, script: str, steps: list[Step], zeros: bool) -> NodeReply:
        effect = CommandEffect.DESTRUCTIVE if any(step.destructive for step in steps) else CommandEffect.IDEMPOTENT
        limit = sum(step_timeout_seconds(step, self.config) for step in steps)
        devices = {one for step in steps for one in devices_of_step(self.config, step)}
        working = tuple(sorted({*devices, *self._disks_read_whole(node, zeros)}))
        return await self._run_script_and_parse(node, script, effect, limit + self.look_seconds, working)

    async def look_after_steps(self, node: str, holder: str, *, connected: bool) -> NodeReply:
        """Renew the lease and look as `run_steps` does after its steps. `connected`: a connection was among them."""
        lines = [
            self._script,
            shlex.join(("lease_take", holder, str(LEASE_TTL_SECONDS), "-")),
            "" if connected else "brief=yes",
        ]
        lines.append(self._cached_look_command(node, connected, contents=False))
        return await self._run_script_and_parse(
            node,
            "\n".join(lines),
            CommandEffect.IDEMPOTENT,
            self.look_seconds,
            self._disks_read_whole(node, connected),
        )

    def _resources_without_first_copy(self, node: str) -> tuple[str, ...]:
        skipping = (name for name, one in self.config.resource.items() if one.skip_initial_sync)
        return tuple(skipping) if node in self.config.storage_nodes else ()

    def _disks_read_whole(self, node: str, zeros: bool) -> tuple[str, ...]:
        names = self._resources_without_first_copy(node) if zeros else ()
        return tuple(one for name in names for one in devices_of_resource(self.config, name, node, WorksOn.DISK))

    def _was_read_as_zeros(self, node: NodeFacts) -> bool:
        """Whether all disks that skip the first copy were read as zeros already. To read a large disk a second time
        would take hours."""
        sides = map(node.side, self._resources_without_first_copy(node.name))
        return all(one.volume.contents is DiskContents.ZEROS for side in sides for one in side.each)

    async def _run_script_and_parse(
        self, node: str, script: str, effect: CommandEffect, limit: float, working: tuple[str, ...] = ()
    ) -> NodeReply:
        outcome = await run_while_disks_work(
            self.transport, Command(node, ("sh", "-c", script), effect, limit), working
        )
        return parse_node_reply(
            node, outcome, self.expected_resources(node), self._clock(), self._stacks[node], self._readers[node]
        )


def _expect_zeros(side: ResourceOnNode) -> ResourceOnNode:
    return side.changed(contents=DiskContents.ZEROS) if side.volume.contents is DiskContents.BLANK else side


def _probe_and_action_scripts(config: Config) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The far-side scripts of this cluster's profile: those that look, and those that act."""
    if not config.above_drbd:
        return (look.SCRIPT,), (ACT_SCRIPT,)
    profile = profile_of(config)
    return (look.SCRIPT, *profile.look_scripts), (ACT_SCRIPT, *profile.act_scripts)


TIMED_OUT_CODES = (124, 137)
FAILURES_OF_RUNNING_NODE = frozenset(
    {TransportFailure.HOST_KEY, TransportFailure.AUTHENTICATION, TransportFailure.NO_SESSION}
)
"""Reasons why nothing was sent that only a machine which runs can give."""


def parse_node_reply(
    node: str,
    outcome: Outcome,
    expected: tuple[ExpectedResource, ...],
    at: float,
    stack: ExpectedStack | None = None,
    readers: tuple[look.FactsReader, ...] = (),
) -> NodeReply:
    """Parse the outcome of a round trip into facts, step results and the lease. Pure."""
    if isinstance(outcome, CommandNotSent):
        facts = evolve(_unreachable_node_facts(node, at, str(outcome)), answers=outcome.why in FAILURES_OF_RUNNING_NODE)
        if outcome.why is TransportFailure.SLOW_LOGIN:
            facts = evolve(facts, late=True, inconclusive=True)  # the kernel of a node that hangs takes it, too
        return NodeReply(facts, sent=False)
    text = decode_and_sanitize(outcome.stdout)
    sections = OutputSections.parse(text)
    if isinstance(outcome, OutcomeUnknown | KilledBySignal):
        late = isinstance(outcome, OutcomeUnknown) and outcome.why is TransportFailure.TIMEOUT
        facts = evolve(_unreachable_node_facts(node, at, str(outcome)), late=late)
    else:
        facts = look.node_facts_from_sections(node, sections, expected, at, stack, readers)
        if not facts.reachable:
            late = outcome.code in TIMED_OUT_CODES
            facts = evolve(facts, why=_explain_incomplete_reply(outcome), look_hangs=late, late=late)
            facts = evolve(facts, look_reached=text.partition("\n==node\n")[2].count("\n=="))
    results = _parse_step_results(text)
    if isinstance(outcome, CommandExited) and outcome.span is not None and facts.reachable:
        facts = evolve(facts, uptime=outcome.span[0], ended=outcome.span[1])
        results = tuple(evolve(one, began=outcome.span[0]) if one is results[0] else one for one in results)
    return NodeReply(
        facts,
        results,
        parse_lease_held(node, text),
        parse_taken_lease_epoch(text),
        sections.get("firewall") or "",
        authkey=(sections.get("authkey") or "").strip(),
        began=results[-1].ended if results else facts.uptime,
        wanted=parse_lease_requester(text),
        unwritten=parse_unwritable_lease_disk(text),
        forbidden=parse_user_denied_lease(text),
        newer=parse_newer_record_format(text),
    )


def _explain_incomplete_reply(outcome: CommandExited) -> str:
    if outcome.code in TIMED_OUT_CODES:
        return "it answers, but its state could not be read in time: it is very busy, or something hangs there"
    words = decode_and_sanitize(outcome.stderr).strip().splitlines()
    if words and "sudo: " in words[-1]:
        return f"it answers, and sudo there refuses ({words[-1]}). To find out why, log in there and type: sudo true"
    # timeout's own, before it starts anything
    if outcome.code == 125 and words and re.search("invalid option -- '?k", words[-1]):
        return f"its coreutils are older than 8.5 ({words[-1]}): it needs legacy = true"
    return f"its answer was cut off (exit {outcome.code}{': ' + words[-1] if words else ''})"


def _unreachable_node_facts(node: str, at: float, why: str) -> NodeFacts:
    return NodeFacts(node, Node.UNREACHABLE, at, why)


RESULT = re.compile(r"^==step (\S+) ([\d.]+)\n(.*?)^==result \1 (\d+) ([\d.]+)$", re.MULTILINE | re.DOTALL)


def _parse_step_results(text: str) -> tuple[StepResult, ...]:
    found = []
    last = text.find("\n", text.rfind("\n==result ") + 1)  # the look comes behind them
    within = text[:last] if last >= 0 else text
    for key, began, words, code, ended in RESULT.findall(within) if "==step " in text else ():  # a plain look has none
        found.append(StepResult(key, int(code), float(began), float(ended), words.strip()))
    return tuple(found)
