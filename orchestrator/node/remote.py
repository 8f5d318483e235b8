"""Round trips to one node: a look, or steps and the look that follows them, in one far-side shell each.

`Answer` is what came back: facts (UNREACHABLE if nothing trustworthy came), the steps' codes and node-side times, and
the lease. An answer never says that a step "worked".
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from functools import cache, partial
from typing import Protocol

from attrs import field, frozen

from orchestrator.commands import Command, Effect
from orchestrator.config import Config
from orchestrator.config.parts import named_services
from orchestrator.drbd import steps as drbd
from orchestrator.drbd.files import resource_file
from orchestrator.heard import heard
from orchestrator.node.comments import without_comments
from orchestrator.node.lease import TTL, Held, read_forbidden, read_held, read_newer, read_taken, read_unwritten, read_wanted
from orchestrator.probes import boot as boot_probe
from orchestrator.probes import look
from orchestrator.probes import service as service_probe
from orchestrator.probes import stack as stack_probe
from orchestrator.probes.access import doors, served_by_samba
from orchestrator.probes.rhcs import layers as rhcs_layers
from orchestrator.probes.sections import Sections
from orchestrator.probes.stack import ExpectedStack
from orchestrator.stack import service
from orchestrator.stack import steps as stack
from orchestrator.stack.rhcs import steps as rhcs
from orchestrator.stack.sender import Sender
from orchestrator.stack.steps import expected_stack
from orchestrator.transport import Exited, NotSent, Outcome, Signalled, Transport, Unknown, Why
from states.advice.boot import BootFacts
from states.evolve import evolve
from states.facts import NodeFacts
from states.goal import Do, Step
from states.vocabulary import Node

LOOK_LIMIT = 60.0
"""Seconds a look may take on the node. Reading a whole blank disk (skip_initial_sync) is given ten times that."""

BOOT_LIMIT = 240.0
"""Seconds that a look at the boot may take. It asks systemd and LVM, which are slow on a busy node."""


@frozen
class Result:
    """The outcome of one step: exit code and output of its tool, and the node's uptime before and after, in seconds."""

    key: str
    code: int
    began: float
    ended: float
    text: str


@frozen
class Answer:
    """What came back from one round trip. `sent`: False only if the command certainly never started.

    `began`: the node's uptime, seconds, when the look began: with steps, after the last of them.
    """

    facts: NodeFacts
    results: tuple[Result, ...] = ()
    held: Held | None = None
    epoch: int | None = None
    firewall: str = ""
    sent: bool = True
    authkey: str = field(default="", repr=False)
    began: float = 0.0
    wanted: str = ""  # a command that asks for our lease, where we are one that yields it
    unwritten: str = ""  # the disk that could not keep our lease
    forbidden: str = ""  # who may not write it, being no root
    newer: str = ""  # the format of the node's records, if only a newer version knows it


class LookAfter(Protocol):
    """Looks at a node after steps, for several calls of `act` at once."""

    async def __call__(self, node: str, *, connected: bool) -> Answer:
        """See Remote.look_after."""
        ...


class Remote:
    """Builds the far-side scripts for a cluster and reads what they print. `clock`: monotonic seconds. `who`: the text that others
    see about our lease (`lease.who_we_are`)."""

    def __init__(self, config: Config, transport: Transport, clock: Callable[[], float], compare: bool = True, who: str = "") -> None:
        self.config = config
        self.transport = transport
        self.who = who
        self._clock = clock
        file = cache(partial(resource_file, config))  # every look asks for it again
        self._file = file if compare else None
        self._expected = {name: self._expect(name) for name in config.names}
        self._stacks = {name: expected_stack(config, name) for name in config.names}
        looks, acts = (tuple(map(without_comments, scripts)) for scripts in _scripts(config))
        self._calls: dict[tuple[str, bool, bool], str] = {}
        self._look_script, self._script = "\n".join(looks), "\n".join((*looks, *acts, f"lease_who={shlex.quote(who)}"))

    def services(self, node: str) -> tuple[str, ...]:
        """The daemons of this node's stack, as systemd names their units; of the original stack, as the kernel names their processes."""
        stack = self._stacks[node]
        return () if stack is None else stack.services

    def expected(self, node: str) -> tuple[look.Expected, ...]:
        """What this node's look is compared with."""
        return self._expected[node]

    def _expect(self, node: str) -> tuple[look.Expected, ...]:
        config = self.config
        peer = next(name for name in config.storage if name != node)
        there = {name: config.place(name, peer) for name in config.resource}
        ties = {name: config.tie_breaker(name) for name in config.resource}
        further = {name: tuple(config.place(name, one).address for one in (*config.storage, ties[name]) if one not in ("", node, peer))
                   for name in config.resource}
        return tuple(
            look.Expected(
                name, self.config.minor_of(name, node), self.config.disk_of(name, node),
                None if self._file is None else partial(self._file, name),
                there[name].address, there[name].port, section.skip_initial_sync, self.config.ways(name),
                self.config.given.get(name, frozenset()), peer, ties[name], further[name], name in self.config.found,
                self.config.place(name, node).volumes,
            )
            for name, section in self.config.resource.items() if node in (*config.storage, ties[name])
        )

    def _look_call(self, node: str, zeros: bool, *, contents: bool = True) -> str:
        """The look at a node; the same in every round trip."""
        key = node, zeros, contents
        if key not in self._calls:
            self._calls[key] = self._new_look_call(*key)
        return self._calls[key]

    def _new_look_call(self, node: str, zeros: bool, contents: bool) -> str:
        """`peer_id`: the other node's number in the resource files we write (DRBD 9)."""
        words = ["look"]
        read = "0" if contents else "-"
        for one in self.expected(node):
            for label, place in one.volumes:
                words += [label, str(place.minor), place.disk, str(one.port), "1" if one.zeros and zeros else read]
        above = stack.look_calls(self._stacks[node])
        others = [number for number, name in enumerate(self.config.storage) if name != node]
        peer_id = f"peer_id={others[0]}; " if node in self.config.storage else ""
        if peer_id and len(others) > 1 and not self.config.found:
            peer_id += f"copies={shlex.quote(' '.join(f'{self.config.storage[number]}={number}' for number in others))}; "
        parts = " ".join(f"{one.resource}:{part.kind}:{part.name}" for one in named_services(self.config) for part in one.parts)
        above += f"named={shlex.quote(f' {parts} ')}; " if parts else ""
        return f"{above}{peer_id}{drbd.links(self.config, node)}{drbd.metadata_places(self.config, node)}{shlex.join(words)}"

    async def look(self, node: str, zeros: bool = False) -> Answer:
        """Look, and change nothing."""
        return await self._round_trip(node, f"{self._look_script}\n{self._look_call(node, zeros)}", Effect.READ, self._limit(zeros))

    async def boot(self, node: str) -> BootFacts:
        """What a boot of this node starts; changes nothing. Unread where it does not answer."""
        mounts = [one.mount for one in self.config.filesystem.values()]
        mounts += [one.mount for one in self.config.service.values() if one.mount]
        volumes = (volume for one in self.expected(node) if one.tie != node for volume in one.volumes)
        disks = [word for label, place in volumes for word in (label, str(place.minor), place.disk)]
        scripts = dict.fromkeys((look.SCRIPT, stack_probe.SCRIPT, boot_probe.SCRIPT, *_scripts(self.config)[0]))
        samba = self.config.samba if self.config.share else None
        clustered = samba.smb_conf if samba is not None and samba.clustering == "ctdb" else ""
        shared = f"shared={shlex.quote(' '.join(served_by_samba(self.config)))}"
        ports = " or ".join(f"sport = :{port} or dport = :{port}" for port in sorted({one.port for one in self.expected(node)}))
        calls = (f"clustered={shlex.quote(clustered)}", shared, f"ports={shlex.quote(ports)}",
                 shlex.join(("look_boot", *mounts, "--", *disks)))
        script = "\n".join((*scripts, "which_generation", *calls))
        outcome = await self.transport.run(Command(node, ("sh", "-c", script), Effect.READ, BOOT_LIMIT))
        text = heard(outcome.stdout) if isinstance(outcome, Exited) else ""
        return boot_probe.read_boot(node, text, self._clock(), tuple(doors(self.config, node)))

    async def glance(self, facts: NodeFacts) -> NodeFacts:
        """Only the counters, for a resync that is watched: no fork on an 8.x node. Unseen leaves the facts as they are."""
        script = f"{look.SCRIPT}\n{shlex.join(('glance', *self.config.resource))}"
        outcome = await self.transport.run(Command(facts.name, ("sh", "-c", script), Effect.READ, 20.0))
        if not isinstance(outcome, Exited):
            return facts
        return look.read_glance(facts, heard(outcome.stdout), self.expected(facts.name), self._clock())

    async def lease(self, node: str, holder: str, over: str = "-", zeros: bool = False, *, contents: bool = False) -> Answer:
        """Take or renew the lease and look. Blank disks are read again only by a run's first look (`zeros`), or where that one did
        not see them blank (`contents`)."""
        look_call = self._look_call(node, zeros, contents=zeros or contents)
        lines = [self._script, shlex.join(("lease_take", holder, str(TTL), over)), "tidy=yes", look_call]
        return await self._round_trip(node, "\n".join(lines), Effect.IDEMPOTENT, self._limit(zeros))

    async def ask(self, node: str, holder: str, over: str) -> Answer:
        """Try to take the lease without a look, because a waiting run tries often. The facts of the answer mean nothing."""
        script = "\n".join((self._script, shlex.join(("lease_take", holder, str(TTL), over))))
        return await self._round_trip(node, script, Effect.IDEMPOTENT, 20.0)

    async def renew(self, node: str, holder: str, epoch: int) -> Outcome:
        """Renew the lease, if it is still ours. A lease that was lost or given back is not taken again."""
        script = "\n".join((self._script, shlex.join(("lease_take", holder, str(TTL), "-", str(epoch)))))
        return await self.transport.run(Command(node, ("sh", "-c", script), Effect.IDEMPOTENT, 20.0))

    async def release(self, node: str, holder: str) -> Outcome:
        """Give the lease back."""
        script = "\n".join((self._script, shlex.join(("lease_drop", holder))))
        return await self.transport.run(Command(node, ("sh", "-c", script), Effect.IDEMPOTENT, 20.0))

    async def forget_off(self, node: str, others: tuple[str, ...]) -> Outcome:
        """Tell a node that these other ones run again. Beside services no lock manager tells it."""
        script = "\n".join((self._script, shlex.join(("run_again", *others))))
        return await self.transport.run(Command(node, ("sh", "-c", script), Effect.IDEMPOTENT, 20.0))

    async def set_mark(self, node: str, words: str, mark: str = "maintenance") -> Outcome:
        """Write a mark on the node that tells a supervisor to leave it alone; the words "-" remove the mark.

        `mark`: "maintenance", or "taken-down", which `orchestrate down` sets and `up` removes. Removing one keeps the other."""
        script = "\n".join((self._script, shlex.join(("stand", mark, words))))
        return await self.transport.run(Command(node, ("sh", "-c", script), Effect.IDEMPOTENT, 20.0))

    async def act(
        self, node: str, steps: tuple[tuple[Step, str], ...], sender: Sender, holder: str, epoch: int, look: LookAfter | None = None,
    ) -> Answer:
        """Carry out steps (each with its op-id) in order, renewing the lease first, then look. `look`: how, if not in the same shell."""
        places = drbd.links(self.config, node) + drbd.metadata_places(self.config, node)
        dropped = not self.config.service and any(step.do is Do.RETIRE for step, _ in steps)  # the last service was taken out
        more = (stack_probe.SCRIPT, service_probe.SCRIPT, stack.SCRIPT, service.SCRIPT) if dropped else ()
        lines = [*map(without_comments, more), self._script, f"{places}which_generation", shlex.join(("lease_take", holder, str(TTL), "-"))]
        connected = any(step.do is Do.CONNECT for step, _ in steps)
        lines.append("" if connected else "brief=yes")
        lines += [f"{'act_next' if step.follows else 'act'} {shlex.join((step.key, holder, str(epoch)))} {drbd.call(step, sender, op)}"
                  for step, op in steps]
        lines.append(self._look_call(node, connected, contents=False) if look is None else "")
        lines.append(shlex.join(("lease_wanted", holder)))  # who asked meanwhile goes before the next step
        destructive = any(step.destructive for step, _ in steps)
        limit = sum(drbd.limit(step) + self._for_agents(step) for step, _ in steps) + LOOK_LIMIT
        answer = await self._round_trip(node, "\n".join(lines), Effect.DESTRUCTIVE if destructive else Effect.IDEMPOTENT, limit)
        if look is None or answer.epoch is None or answer.held is not None:
            return answer
        return evolve(await look(node, connected=connected), results=answer.results)

    async def look_after(self, node: str, holder: str, *, connected: bool) -> Answer:
        """Renew the lease and look as `act` does after its steps. `connected`: a connection was among them."""
        lines = [self._script, shlex.join(("lease_take", holder, str(TTL), "-")), "" if connected else "brief=yes"]
        lines.append(self._look_call(node, connected, contents=False))
        return await self._round_trip(node, "\n".join(lines), Effect.IDEMPOTENT, LOOK_LIMIT)

    def _for_agents(self, step: Step) -> float:
        """Seconds that a step may wait for fence agents."""
        return self.config.fence_seconds(step.says) if step.do in (Do.FENCE_PEER, Do.POWER_CYCLE) else 0.0

    def _limit(self, zeros: bool) -> float:
        return LOOK_LIMIT * 10 if zeros and any(one.skip_initial_sync for one in self.config.resource.values()) else LOOK_LIMIT

    async def _round_trip(self, node: str, script: str, effect: Effect, limit: float) -> Answer:
        outcome = await self.transport.run(Command(node, ("sh", "-c", script), effect, limit))
        return read_answer(node, outcome, self.expected(node), self._clock(), self._stacks[node])


def _scripts(config: Config) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The far-side scripts of this cluster's profile: those that look, and those that act."""
    built = config.stack()
    if built is None:
        return (look.SCRIPT,), (drbd.SCRIPT,)
    old = (rhcs_layers.SCRIPT,), (rhcs.SCRIPT,)
    more = {"rhcs": old, "service": ((service_probe.SCRIPT,), (service.SCRIPT,))}.get(built.profile, ((), ()))
    return (look.SCRIPT, stack_probe.SCRIPT, *more[0]), (drbd.SCRIPT, stack.SCRIPT, *more[1])


ANSWERED = frozenset({Why.HOST_KEY, Why.AUTHENTICATION, Why.NO_SESSION})
"""Reasons why nothing was sent that only a machine which runs can give."""


def read_answer(
    node: str, outcome: Outcome, expected: tuple[look.Expected, ...], at: float, stack: ExpectedStack | None = None
) -> Answer:
    """An outcome as facts, results and lease. Pure."""
    if isinstance(outcome, NotSent):
        return Answer(evolve(_unseen(node, at, str(outcome)), answers=outcome.why in ANSWERED), sent=False)
    text = heard(outcome.stdout)
    sections = Sections.cut(text)
    if isinstance(outcome, Unknown | Signalled):
        facts = _unseen(node, at, str(outcome))
    else:
        facts = look.read_sections(node, sections, expected, at, stack)
        if not facts.reachable:
            facts = evolve(facts, why=_why_cut(outcome))
    results = _results(text)
    if isinstance(outcome, Exited) and outcome.span is not None and facts.reachable:
        facts = evolve(facts, uptime=outcome.span[0], ended=outcome.span[1])
        results = tuple(evolve(one, began=outcome.span[0]) if one is results[0] else one for one in results)
    return Answer(facts, results, read_held(node, text), read_taken(text), sections.get("firewall") or "",
                  authkey=(sections.get("authkey") or "").strip(), began=results[-1].ended if results else facts.uptime,
                  wanted=read_wanted(text), unwritten=read_unwritten(text), forbidden=read_forbidden(text), newer=read_newer(text))


def _why_cut(outcome: Exited) -> str:
    if outcome.code in (124, 137):
        return "it answers, but a look did not end in time: something hangs there"
    words = heard(outcome.stderr).strip().splitlines()
    if words and "sudo: " in words[-1]:
        return f"it answers, and sudo there refuses ({words[-1]}). To find out why, log in there and type: sudo true"
    if outcome.code == 125 and words and re.search("invalid option -- '?k", words[-1]):  # timeout's own, before it starts anything
        return f"its coreutils are older than 8.5 ({words[-1]}): it needs legacy = true"
    return f"its answer was cut off (exit {outcome.code}{': ' + words[-1] if words else ''})"


def _unseen(node: str, at: float, why: str) -> NodeFacts:
    return NodeFacts(node, Node.UNREACHABLE, at, why)


RESULT = re.compile(r"^==step (\S+) ([\d.]+)\n(.*?)^==result \1 (\d+) ([\d.]+)$", re.MULTILINE | re.DOTALL)


def _results(text: str) -> tuple[Result, ...]:
    found = []
    last = text.find("\n", text.rfind("\n==result ") + 1)  # the look comes behind them
    within = text[:last] if last >= 0 else text
    for key, began, words, code, ended in RESULT.findall(within) if "==step " in text else ():  # a plain look has none
        found.append(Result(key, int(code), float(began), float(ended), words.strip()))
    return tuple(found)
