"""Events of every node in, one picture of the cluster out. It changes nothing, and decides nothing but when to look.

    observer = Observer(remote, goal, clock=wall_clock)
    await observer.run(tell)            # tell(Picture), whenever something has changed

What DRBD pushes is folded at once. What else a node says only means that it has to be looked at: a machine moves by what was
seen. A broken stream means a look, too; until it is there the node's facts are not fresh.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.config.digest import digest_of
from orchestrator.errors import LeaseHeldError
from orchestrator.node.lease import is_dead, who_in_words
from orchestrator.node.remote import Remote
from orchestrator.run.narrator import Narrator
from orchestrator.supervisor.observe import counts
from orchestrator.supervisor.observe.ended import EndedUnits
from orchestrator.supervisor.observe.follower import BEAT, NOBODY, QUICK_BEAT, Follower, Wish
from orchestrator.supervisor.observe.history import MoveHistory
from orchestrator.supervisor.observe.intake import Glanced, Intake, Looked
from orchestrator.supervisor.observe.logged import Heard
from orchestrator.supervisor.observe.looks import Looks
from orchestrator.supervisor.observe.probes import mounts_of, probes_of
from orchestrator.supervisor.observe.pushed import DrbdEventFolder
from orchestrator.supervisor.observe.said import (
    UNREADABLE,
    Beat,
    Following,
    Gap,
    Leased,
    Logged,
    Marked,
    NeedsLook,
    Said,
    Unread,
    WatchedBy,
    read_line,
)
from orchestrator.supervisor.observe.turns import Turns
from states.evolve import evolve
from states.facts import ClusterFacts, NodeFacts
from states.goal import Goal, Ledger
from states.machines.pair import Pair
from states.machines.resource import classify
from states.vocabulary import Layer, Node, Resource
from states.volumes import identifiers_of, of_each, unread
from states.watch.picture import Load, Picture

SETTLE = 0.2
"""Seconds from an event to the look that it causes, because events come in bursts."""
STIR = 0.05
"""Seconds from the end of a daemon, a mount and the like to the look."""
CHATTER = 2.0
"""Seconds between looks that only log lines have caused."""
COUNT = 2.0
"""Seconds without a counter after which one is read, during a resync."""
PATIENCE = 5.0
"""Seconds for which the old state is shown while a look at the new one is under way."""
LEASED = 10.0
"""Seconds for which a run has the nodes for itself: each look makes it slower, and clients may wait for it."""
TICK = 1.0
"""Seconds between two pictures during a resync, or while a state is not certain, even if no event comes."""
TURN_SECONDS = 4.0
"""For which the first follower of a node is waited for, before that of the next node is started."""
UNSURE_SECONDS = 10.0
"""For which no picture is given out while it is not known whether another supervisor has taken over."""
UNSETTLED_LAYER = frozenset({Layer.STARTING, Layer.STOPPING, Layer.HUNG, Layer.UNKNOWN})
UNSETTLED = frozenset({Resource.UNKNOWN, Resource.SUSPECT, Resource.CONNECTING, Resource.SYNC_STALLED})
COPYING = frozenset({Resource.SYNCING, Resource.SYNC_STALLED})


def _no_journal(**record: Any) -> None:
    """Write nothing, if there is no journal."""


@define(eq=False)
class Observer:
    """Watches one cluster. `holder`: the supervisor, of which there may be one at a time; NOBODY only looks, at any time. `clock`: seconds
    since the epoch. `write` takes notes for the journal. `ledger`: what earlier runs knew; kept up to date."""

    remote: Remote
    goal: Goal
    clock: Callable[[], float]
    holder: str = NOBODY
    write: Callable[..., None] = _no_journal
    ledger: Ledger = field(factory=Ledger)
    is_dead: Callable[[str], bool] = is_dead
    counts: dict[str, int] = field(factory=lambda: dict.fromkeys(counts.ALL, 0))
    turns: Turns = field(factory=Turns)
    """Shared by all observers of this process."""
    watchers: dict[str, str] = field(factory=dict)
    """Nodes that another supervisor watches, and the holder name of that one."""
    silent: dict[str, str] = field(factory=dict)
    """Nodes that are known not to answer when the watch begins, and why."""
    _unsure_since: float = math.inf
    _intake: Intake = field(factory=Intake)
    _heard: Heard = field(factory=Heard)
    marks: dict[str, str] = field(factory=dict)
    """The reason for the maintenance of each node, as last reported. It stays for a node that is off, also from an
    earlier supervisor."""
    _cores: dict[str, int] = field(factory=dict)
    _loads: dict[str, Load] = field(factory=dict)
    _leases: dict[str, str] = field(factory=dict)
    _followers: dict[str, Follower] = field(factory=dict)
    _followed: set[str] = field(factory=set)
    _ever: set[str] = field(factory=set)
    _looked: set[str] = field(factory=set)
    _doubted: dict[str, float] = field(factory=dict)
    _counted: float = -math.inf
    _measured: float = -math.inf
    _whole: bool = False
    _looks: Looks = field(init=False)
    _pushed: DrbdEventFolder = field(init=False)
    _ended_units: EndedUnits = field(init=False)
    _history: MoveHistory = field(init=False)
    _narrator: Narrator = field(init=False)

    def __attrs_post_init__(self) -> None:
        config = self.remote.config
        self._looks, self._ended_units = Looks(config.supervise.look_every), EndedUnits(config)
        self._pushed = DrbdEventFolder(config.minors, numbers=config.volume_numbers)
        self._pushed.sight.facts = ClusterFacts(tuple(unseen(name, "not looked at yet") for name in config.names))
        self._history = MoveHistory(self.goal, self.clock, self._heard.lately, lambda: self.facts, self.counts)
        self._narrator = Narrator(
            self.goal, self.write, self._history.add, acting=lambda: any(self._leases.values()), patience=PATIENCE,
        )

    @property
    def facts(self) -> ClusterFacts:
        """What is known now."""
        return self._pushed.sight.facts

    def look(self, *nodes: str) -> None:
        """Look at these nodes as soon as can be; at all of them if none is named."""
        for node in nodes or self.remote.config.names:
            self._looks.want(node)

    def hold(self, seconds: float = LEASED) -> None:
        """Start no look for so many seconds, because a run works on a service, and looks at it. 0: go on."""
        if self._whole and self.holder != NOBODY and self.remote.config.service:
            self._looks.hold(seconds)

    async def run(self, tell: Callable[[Picture], None]) -> None:
        """Watch until this is cancelled. `tell` gets the first picture after every node was looked at, and must not
        wait.

        Raises LeaseHeldError if another supervisor watches this cluster.
        """
        held: LeaseHeldError | None = None
        async with anyio.create_task_group() as group:
            group.start_soon(self._begin, group)
            try:
                await self._turns(group, tell)
            except LeaseHeldError as error:  # carried out of the group whole, not as a group of one
                held = error
            group.cancel_scope.cancel()
        if held is not None:
            raise held

    async def _begin(self, group: TaskGroup) -> None:
        """Start the followers one node after the other, so that of two supervisors that start together, one is
        first on every node."""
        for node in self.remote.config.names:
            follower = self._followers[node] = Follower(self.remote.transport, node, self._wish(node), self._intake, self.is_dead)
            group.start_soon(follower.run)
            if node in self.silent:
                self._intake.put(Gap(node, self.silent[node], unreachable=True))
            elif self.holder != NOBODY:
                with anyio.move_on_after(TURN_SECONDS):
                    await follower.first.wait()

    def _wish(self, node: str) -> Wish:
        services = self.remote.services(node)
        taken_over = bool(self.remote.config.service) and self.remote.config.fencing == "agent"
        beat = QUICK_BEAT if taken_over or any(one.on_no_quorum for one in self.goal.resources) else BEAT
        config = self.remote.config
        return Wish(self.holder, config.supervise.sweep, services, services, beat, self.remote.who, mounts_of(config),
                    probes_of(config, node), digest_of(config))

    # -- the loop ----------------------------------------------------------------------------------------------------------

    async def _turns(self, group: TaskGroup, tell: Callable[[Picture], None]) -> None:
        while True:
            for node in self._looks.ready():
                group.start_soon(self._look, node)
            with anyio.move_on_at(min(self._looks.next, anyio.current_time() + self._pause())):
                await self._intake.wait()
            if self._looks.next <= anyio.current_time():
                continue  # they begin at once, whoever's turn it is
            async with self.turns.turn(self.remote.config.cluster.name, lambda: self._intake.urgent):
                for message in self._intake.take():
                    known = read_line(message.node, message.text) if isinstance(message, Unread) else message
                    if known is not None:
                        self._take(known)
                self._whole = self._whole or self._looked >= set(self.remote.config.names)
                if self._whole and self._leads():
                    self._classify(group)
                    tell(self.picture())

    def _leads(self) -> bool:
        """False after a pause of this process, until a node has said whose its lock is. A node that lets nobody renew the lock
        must not blind us, so this ends after UNSURE_SECONDS."""
        now = anyio.current_time()
        sure = self.holder == NOBODY or any(one.holds_lock for one in self._followers.values())
        sure = sure or not any(node.reachable for node in self.facts.nodes)
        self._unsure_since = math.inf if sure else min(self._unsure_since, now)
        return sure or now - self._unsure_since > UNSURE_SECONDS

    def _pause(self) -> float:
        """Seconds until the picture has to be made again without an event."""
        hazy = any(not node.fresh for node in self.facts.nodes)
        return TICK if hazy or self._copying() else math.inf

    def _copying(self) -> tuple[str, ...]:
        return tuple(wanted.name for wanted in self.goal.resources if self._state(wanted.name) in COPYING)

    def _state(self, resource: str) -> Resource:
        wanted = next(one for one in self.goal.resources if one.name == resource)
        return classify(Pair.of(self.facts, wanted, self.ledger))

    def _classify(self, group: TaskGroup) -> None:
        moves = self.counts[counts.MOVES]
        self._narrator.observe(self.facts, self.ledger)
        self.ledger = self._narrator.with_newest(self.ledger)
        if self.counts[counts.MOVES] != moves:
            for node in self.remote.config.names:
                self._looks.moved(node)
        self._measure(group)

    def _measure(self, group: TaskGroup) -> None:
        """Measure the progress of each resync. DRBD 9 sends no counters during a resync, so they are read from one
        side; both sides count the same."""
        now, copying = anyio.current_time(), self._copying()
        if self._counted > self._measured or now - self._measured >= TICK:
            first, self._measured = self._measured == -math.inf, now
            stalled = self._narrator.measure(self.facts, self.ledger)
            if first:
                self._measure_against_disks()
            if stalled != self.ledger.stalled:
                self.ledger = evolve(self.ledger, stalled=stalled)
        if copying and now - self._counted > COUNT:
            self._counted = now
            wanted = next(one for one in self.goal.resources if one.name == copying[0])
            for node in [name for name in wanted.nodes if name in self._followed][:1]:
                self.counts[counts.GLANCES] += 1
                group.start_soon(self._glance, node)

    def _measure_against_disks(self) -> None:
        """How much a resync had to copy that began before the watch is not known. Its percentage is that of the disk, as in DRBD 9."""
        for name, progress in self._narrator.progress.items():
            size = max(sum(one.size or 0 for one in node.side(name).each) for node in self.facts.nodes)
            self._narrator.progress[name] = evolve(progress, total=max(progress.total, size))

    # -- what comes in -----------------------------------------------------------------------------------------------------

    def _take(self, message: Said | Looked | Glanced) -> None:
        if isinstance(message, Looked):
            self._take_look(message)
        elif isinstance(message, Glanced):
            self._pushed.glanced(message.facts)
            self._counted = anyio.current_time()
        elif isinstance(message, Gap):
            self._take_gap(message)
        else:
            self.counts[counts.LINES] += 1
            if isinstance(message, Following):
                self._begin_node(message)
            elif isinstance(message, Beat):
                self._loads[message.node] = self._load(message)
            elif isinstance(message, WatchedBy):
                self._take_watched(message)
            elif isinstance(message, Leased):
                self._take_lease(message)
            elif isinstance(message, Marked):
                if self.marks.get(message.node, "") != message.text:
                    self._looks.want(message.node, STIR)
                    self.write(kind="marked", node=message.node, text=message.text)
                self.marks[message.node] = message.text
            elif isinstance(message, NeedsLook | Logged):
                self._take_stir(message)
            else:
                self._take_pushed(message)

    def _take_look(self, message: Looked) -> None:
        name = message.answer.facts.name
        self.counts[counts.LOOKS] += 1
        before = self.facts.node(name)
        self._pushed.sight.look(message.answer, message.asked_at)
        self._looked.add(name)
        if self._doubted.get(name, -math.inf) >= message.asked_at:
            self._doubt(name)  # it was seen before what made us doubt
        for resource, side in self.facts.node(name).sides:
            old = before.side(resource)
            if not unread(old) and identifiers_of(side) != identifiers_of(old):
                self._forget_peer_identifiers(resource, name)
        self._looks.came(name, settled=self._settled(self.facts.node(name)))

    def _forget_peer_identifiers(self, resource: str, node: str) -> None:
        """The identifiers of one side have changed. Read the peer's again before the two are compared."""
        wanted = self.goal.resources.find(resource)
        for peer in wanted.nodes if wanted is not None else ():
            if peer != node and self.facts.node(peer).reachable:
                self._doubted[peer] = anyio.current_time()
                self._doubt(peer)

    def _doubt(self, node: str) -> None:
        seen = self.facts.node(node)
        sides = tuple((name, of_each(side, lambda one: evolve(one, identifiers=None))) for name, side in seen.sides)
        self._pushed.sight.facts = self.facts.replace(evolve(seen, sides=sides, fresh=False))
        self._looks.changed(node, SETTLE)

    def _settled(self, node: NodeFacts) -> bool:
        """True if nothing on the node is changing without reporting events. If no follower is connected, its next
        attempt causes a look."""
        if not node.reachable:
            return node.name not in self._followed
        placed = self.goal.stack.layers if self.goal.stack is not None else ()
        layers = any(node.layer(one.name).state in UNSETTLED_LAYER for one in placed if node.name in one.nodes)
        pairs = any(self._state(one.name) in UNSETTLED for one in self.goal.resources if node.name in one.nodes)
        return node.fresh and not layers and not pairs

    def _take_gap(self, gap: Gap) -> None:
        """Distrust what was seen before. A node that cannot be reached counts as looked at."""
        self.counts[counts.GAPS] += 1
        self.counts[counts.OVERFLOWS] += gap.overflow
        self._followed.discard(gap.node)
        self._pushed.broke(gap.node)
        if gap.unreachable:
            was_seen = self.facts.node(gap.node).reachable
            self._leases.pop(gap.node, None)  # nobody knows who acts there
            self._loads.pop(gap.node, None)
            self._pushed.sight.facts = self.facts.replace(evolve(unseen(gap.node, gap.why), seen_at=anyio.current_time()))
            self._looked.add(gap.node)
            self._looks.forget(gap.node)
            others = [node for node in self.remote.config.names if node != gap.node and was_seen]
            for node in others:  # does it know that one to be off? Later its follower tells
                self._looks.want(node, SETTLE)
        else:
            self._looks.want(gap.node)

    def _begin_node(self, message: Following) -> None:
        self.watchers.pop(message.node, None)
        self._followed.add(message.node)
        self._ever.add(message.node)
        self._pushed.began(message.node)
        self._cores[message.node] = message.cores
        self._looks.want(message.node)

    def _load(self, beat: Beat) -> Load:
        return Load(beat.node, averages=beat.averages, sessions=beat.sessions, cores=self._cores[beat.node])

    def _take_watched(self, message: WatchedBy) -> None:
        """Another supervisor watches this node. Give up, unless we watched it before and still watch another node.

        In that case the node was rebooted, and the other supervisor is refused by the node that we still watch."""
        self.watchers[message.node] = message.holder
        if self.holder != NOBODY and (message.node not in self._ever or not self._followed):
            other = who_in_words(message.who) or f"Another supervisor ({message.holder})"
            raise LeaseHeldError(f"{other} watches {message.node} already.\n"
                                 "  next: end that one first, or add --standby to wait until it has ended")

    def _take_lease(self, message: Leased) -> None:
        before = self._leases.get(message.node, "")
        self._leases[message.node] = message.holder
        self.hold(LEASED if message.holder else 0)
        if before and not message.holder:  # what it did is seen from here on
            self._looks.want(message.node)

    def _take_stir(self, message: NeedsLook | Logged) -> None:
        if isinstance(message, Logged):
            self.counts[counts.LOGGED] += 1
            self._heard.take(message)
        if isinstance(message, Logged) or message.what == UNREADABLE:
            self._looks.want(message.node, SETTLE, CHATTER)  # it may say the same again and again
        else:
            self._pushed.sight.facts = self._ended_units.take(self.facts, message)
            self._looks.want(message.node, STIR)

    def _take_pushed(self, message: Any) -> None:
        """Take in a line of DRBD. If it leaves something open, look at both sides."""
        self.counts[counts.EVENTS] += 1
        told = self._pushed.take(message)
        if told.counted:
            self._counted = anyio.current_time()
        if told.moved:
            self._looks.changed(message.node, SETTLE)
            self._doubt_peer(message.node, told.resource)
        if told.rotated:
            self._forget_peer_identifiers(told.resource, message.node)

    def _doubt_peer(self, node: str, resource: str) -> None:
        """The node's DRBD may have lost its peer. Then that one has to show soon that it runs."""
        wanted = next((one for one in self.goal.resources if one.name == resource), None)
        for peer in wanted.nodes if wanted is not None else ():
            if peer != node and peer in self._followers and not self.facts.node(node).side(resource).towards((peer,)).connected:
                self._followers[peer].doubt()

    # -- looking -----------------------------------------------------------------------------------------------------------

    async def _look(self, node: str) -> None:
        asked = anyio.current_time()
        self._intake.answer(Looked(await self.remote.look(node), asked))

    async def _glance(self, node: str) -> None:
        self._intake.answer(Glanced(await self.remote.glance(self.facts.node(node))))

    def picture(self) -> Picture:
        """What is known now, for the listeners."""
        return Picture(
            self.remote.config.cluster.name, self.clock(), self.goal, self.facts, self._history.machines, tuple(self._history.moves),
            progress=tuple(self._narrator.progress.items()), counts=dict(self.counts), loads=tuple(self._loads.values()),
            leases=tuple(self._leases.items()), marks=tuple(self.marks.items()), followed=frozenset(self._followed),
            stamps=tuple(self._pushed.stamps.items()),
        )


def unseen(name: str, why: str) -> NodeFacts:
    """The facts of a node that was not looked at yet."""
    return NodeFacts(name, Node.UNREACHABLE, -math.inf, why)
