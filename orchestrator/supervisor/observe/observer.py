"""Events of every node in, one snapshot of the cluster out. It changes nothing, and decides nothing but when to look.

    observer = Observer(remote, goal, clock=wall_clock)
    await observer.run(tell)            # tell(ClusterSnapshot), whenever something has changed

What DRBD pushes is folded at once. What else a node says only means that it has to be looked at: a machine moves by
what was seen. A broken stream means a look, too; until it is there the node's facts are not fresh.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Sequence
from ipaddress import ip_interface
from typing import Any

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.config import replication_address
from orchestrator.config.digest import config_digest
from orchestrator.errors import LeaseHeldError
from orchestrator.node.follow.classify_log_lines import LogEventKind
from orchestrator.node.follow.follower_messages import (
    ADDRESS_ADDED,
    ADDRESS_DELETED,
    UNREADABLE,
    FollowerMessage,
    FollowerStarted,
    Heartbeat,
    KernelTroubleLogged,
    LeaseChanged,
    MaintenanceMarkChanged,
    NeedsLook,
    OtherSupervisorFound,
    StreamBroken,
    UnparsedDrbdLine,
    parse_follower_line,
)
from orchestrator.node.follow.message_queues import CountersReturned, NodeMessageQueues, ObserverLookReturned
from orchestrator.node.follow.node_follower import (
    HEARTBEAT_SECONDS,
    NO_HOLDER,
    QUICK_HEARTBEAT_SECONDS,
    FollowerSettings,
    NodeFollower,
)
from orchestrator.node.follow.probes_of_node import probes_for_node, room_probes_for_node, service_mount_points
from orchestrator.node.lease import describe_other_run, is_holder_dead
from orchestrator.node.records import alarms_line
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.run.fact_store import FactStore
from orchestrator.run.state_change_tracker import MoveTracker
from orchestrator.supervisor.observe import state_change_history
from orchestrator.supervisor.observe.drbd_events import DrbdEventFolder
from orchestrator.supervisor.observe.ended_units import EndedUnitTracker
from orchestrator.supervisor.observe.fair_share import FairShareScheduler
from orchestrator.supervisor.observe.look_ahead_store import LookAheadStore
from orchestrator.supervisor.observe.look_schedule import LookSchedule
from orchestrator.supervisor.observe.signs_of_life import SignsOfLife
from orchestrator.supervisor.observe.stalls import StallDetector
from orchestrator.supervisor.observe.state_change_history import MoveHistory, RecentLogLines, UnseenChanges
from states.machines.layer_state import readable_layers
from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, RunLedger
from states.model.per_volume_facts import has_unread_identifiers, identifiers_per_volume
from states.model.problem import Problem
from states.model.state_enums import Layer, Node, Resource, Role
from states.rules.invariants import BOOT_SECONDS
from states.watch.cluster_snapshot import ClusterSnapshot, NodeLoad
from states.watch.look_ahead import may_look_ahead, outdates_look

EVENT_LOOK_DELAY_SECONDS = 0.2
"""Seconds from an event to the look that it causes, because events come in bursts."""
CHANGE_LOOK_DELAY_SECONDS = 0.05
"""Seconds from the end of a daemon, a mount and the like to the look."""
LOG_LOOK_SPACING_SECONDS = 2.0
"""Seconds between looks that only log lines have caused."""
AFTER_BOOT_LOOK_SECONDS = 30.0
"""Seconds between two looks at a node that has just booted."""
COUNTER_POLL_SECONDS = 2.0
"""Seconds without a counter after which one is read, during a resync."""
OLD_STATE_SECONDS = 5.0
"""Seconds for which the old state is shown while a look at the new one is under way."""
SUSPEND_LOOKS_SECONDS = 10.0
"""Seconds for which a run has the nodes for itself: each look makes it slower, and clients may wait for it."""
TICK_SECONDS = 1.0
"""Seconds between two snapshots during a resync, or while a state is not certain, even if no event comes."""
CALM_SECONDS, CALM_SNAPSHOT_SECONDS = 30.0, 5.0
"""If no machine has moved for the first time, heartbeats alone cause a snapshot only after the second. Judging each one
would be most of the work of a supervisor at rest."""
TURN_SECONDS = 4.0
"""For which the first follower of a node is waited for, before that of the next node is started."""
UNSURE_SECONDS = 10.0
"""For which no snapshot is given out while it is not known whether another supervisor has taken over."""
UNSETTLED_LAYER = frozenset({Layer.STARTING, Layer.STOPPING, Layer.HUNG, Layer.UNKNOWN})
UNSETTLED = frozenset({Resource.UNKNOWN, Resource.SUSPECT, Resource.CONNECTING, Resource.SYNC_STALLED})
COPYING = frozenset({Resource.SYNCING, Resource.SYNC_STALLED})


def _skip_journal_write(**record: Any) -> None:
    """Write nothing, if there is no journal."""


@define(eq=False)
class Observer:
    """Watches one cluster. `holder`: the supervisor, of which there may be one at a time; NO_HOLDER only looks, at any
    time. `clock`: seconds since the epoch. `write` takes notes for the journal. `ledger`: what earlier runs knew; kept
    up to date."""

    remote: NodeScriptRunner
    goal: Goal
    clock: Callable[[], float]
    holder: str = NO_HOLDER
    write: Callable[..., None] = _skip_journal_write
    ledger: RunLedger = field(factory=RunLedger)
    is_dead: Callable[[str], bool] = is_holder_dead
    counts: dict[str, int] = field(factory=lambda: dict.fromkeys(state_change_history.ALL, 0))
    turns: FairShareScheduler = field(factory=FairShareScheduler)
    """Shared by all observers of this process."""
    watchers: dict[str, str] = field(factory=dict)
    """Nodes that another supervisor watches, and the holder name of that one."""
    silent: dict[str, StreamBroken] = field(factory=dict)
    """Nodes that are known not to answer when the watch begins, and why."""
    replaces: str = NO_HOLDER
    """The supervisor that has to give its lock to this one."""
    stands_by: bool = False
    """Another supervisor leads. Its probes and regular looks are enough, because it announces each change of its
    alarms. Its repairs are not made slower by looks."""
    host: str = ""
    """The name of the machine that this process runs on."""
    _signs: SignsOfLife = field(factory=SignsOfLife)
    _unsure_since: float = math.inf
    _queues: NodeMessageQueues = field(factory=NodeMessageQueues)
    _recent_log: RecentLogLines = field(factory=RecentLogLines)
    marks: dict[str, str] = field(factory=dict)
    """The reason for the maintenance of each node, as last reported. It stays for a node that is off, also from an
    earlier supervisor."""
    _stalls: StallDetector = field(factory=StallDetector)
    _ahead: LookAheadStore = field(factory=LookAheadStore)
    _cores: dict[str, int] = field(factory=dict)
    _loads: dict[str, NodeLoad] = field(factory=dict)
    _activity: dict[str, int | None] = field(factory=dict)
    _leases: dict[str, str] = field(factory=dict)
    _epochs: dict[str, int] = field(factory=dict)
    _followers: dict[str, NodeFollower] = field(factory=dict)
    _followed: set[str] = field(factory=set)
    _reading_counters: set[str] = field(factory=set)
    _ever_followed: set[str] = field(factory=set)
    _looked: set[str] = field(factory=set)
    _doubted: dict[str, float] = field(factory=dict)
    _heard_at: dict[str, float] = field(factory=dict)
    _gave_up_at: dict[str, float] = field(factory=dict)
    _counted_at: float = -math.inf
    _measured_at: float = -math.inf
    _moved_at: float = -math.inf
    _told_at: float = -math.inf
    _whole: bool = False
    _looks: LookSchedule = field(init=False)
    _store: FactStore = field(init=False)
    _drbd_events: DrbdEventFolder = field(init=False)
    _ended_units: EndedUnitTracker = field(init=False)
    _unseen: UnseenChanges = field(init=False)
    _history: MoveHistory = field(init=False)
    _move_tracker: MoveTracker = field(init=False)

    def __attrs_post_init__(self) -> None:
        config = self.remote.config
        every = config.supervise.look_every if self.stands_by else config.supervise.seconds_between_looks
        self._looks, self._ended_units = LookSchedule(every), EndedUnitTracker(config)
        self._unseen = UnseenChanges(config.supervise.sweep)
        unseen = (unreachable_node_facts(name, "not asked yet") for name in config.node_names)
        self._store = FactStore(ClusterFacts(tuple(unseen)))
        self._drbd_events = DrbdEventFolder(config.resources_by_minor, self._store, config.volume_numbers_by_minor)
        self._history = MoveHistory(
            self.goal, self.clock, self._recent_log.recent_line_of, lambda: self.facts, self.counts
        )
        self._move_tracker = MoveTracker(
            self.goal,
            self.write,
            self._history.record_move,
            acting=lambda: any(self._leases.values()),
            patience=OLD_STATE_SECONDS,
        )

    @property
    def facts(self) -> ClusterFacts:
        """The newest facts of the cluster."""
        return self._store.facts

    def request_look(self, *nodes: str) -> None:
        """Look at these nodes as soon as can be; at all of them if none is named."""
        for node in nodes or self.remote.config.node_names:
            self._looks.request_look(node)

    def look_made_ahead(self, node: str) -> NodeReply | None:
        """A recent look with which a take-over may begin."""
        return self._ahead.answer_of(self.goal, self.facts.node(node))

    def announce_alarms(self, alarms: Collection[Problem]) -> None:
        """Note the alarms on the nodes, for commands and for the supervisors that stand by."""
        line = alarms_line(alarms)
        for follower in self._followers.values():
            follower.alarms = line

    def activity_of(self, node: str) -> int | None:
        """Return the activity counter of the node's last heartbeat; None if the node is not followed or does not count
        it."""
        return self._activity.get(node) if node in self._followed else None

    def suspend_looks(self, seconds: float = SUSPEND_LOOKS_SECONDS) -> None:
        """Start no look for so many seconds, because a run works on a service, and looks at it. 0: go on."""
        if self._whole and (self.holder != NO_HOLDER or self.stands_by) and self.remote.config.has_services:
            self._looks.suspend_looks(seconds)

    async def run(self, tell: Callable[[ClusterSnapshot], None]) -> None:
        """Watch until this is cancelled. `tell` gets the first snapshot after every node was looked at, and must not
        wait.

        Raises LeaseHeldError if another supervisor watches this cluster.
        """
        held: LeaseHeldError | None = None
        async with anyio.create_task_group() as group:
            group.start_soon(self._start_followers, group)
            try:
                await self._process_messages_forever(group, tell)
            except LeaseHeldError as error:  # carried out of the group whole, not as a group of one
                held = error
            group.cancel_scope.cancel()
        if held is not None:
            raise held

    async def _start_followers(self, group: TaskGroup) -> None:
        """Start the followers one node after the other, so that of two supervisors that start together, one is
        first on every node."""
        for node in self.remote.config.node_names:
            follower = self._followers[node] = NodeFollower(
                self.remote.transport,
                node,
                self._follower_settings(node),
                self._queues,
                self.is_dead,
                over=self.replaces,
            )
            group.start_soon(follower.run)
            if node in self.silent:
                self._queues.put_line(self.silent[node])
            elif self.holder != NO_HOLDER:
                with anyio.move_on_after(TURN_SECONDS):
                    await follower.first.wait()

    def _follower_settings(self, node: str) -> FollowerSettings:
        services = self.remote.daemon_names(node)
        taken_over = self.remote.config.has_services and self.goal.arbiter.fences
        beat = (
            QUICK_HEARTBEAT_SECONDS
            if taken_over or any(one.on_no_quorum for one in self.goal.resources)
            else HEARTBEAT_SECONDS
        )
        config = self.remote.config
        # the kernel's NFS server has no process in its unit, but this daemon is bound to it. A service has checks instead
        beside_nfs = ("nfs-mountd",) if config.nfs_address and not config.has_services else ()
        return FollowerSettings(
            self.holder,
            config.supervise.sweep,
            (*services, *beside_nfs),
            services,
            beat,
            self.remote.who,
            service_mount_points(config),
            (room_probes_for_node if self.stands_by else probes_for_node)(config, node),
            config_digest(config),
        )

    # -- the loop ------------------------------------------------------------------------------------------------------

    async def _process_messages_forever(self, group: TaskGroup, tell: Callable[[ClusterSnapshot], None]) -> None:
        while True:
            for silent in self._ahead.take_overdue_nodes():
                self.request_look(*(node for node in self.remote.config.node_names if node != silent))
            for node in self._looks.take_due_nodes():
                group.start_soon(self._look_at_node, node)
            refresh = anyio.current_time() + self._seconds_until_refresh()
            with anyio.move_on_at(min(self._looks.next_due_time, self._ahead.next_due_time, refresh)):
                await self._queues.wait_for_message()
            if self._looks.next_due_time <= anyio.current_time():
                continue  # they begin at once, whoever's turn it is
            async with self.turns.turn_context(self.remote.config.cluster.name, lambda: self._queues.urgent_count):
                batch = self._queues.take_batch()
                for message in batch:
                    known = (
                        parse_follower_line(message.node, message.text)
                        if isinstance(message, UnparsedDrbdLine)
                        else message
                    )
                    if known is not None:
                        self._handle_message(known)
                for unseen in self._signs.add_to_unseen_nodes(self.facts, self.host, self._followed):
                    self._store.record_node(unseen)
                self._whole = self._whole or self._looked >= set(self.remote.config.node_names)
                if self._whole and self._is_active_supervisor() and not self._is_routine(batch):
                    self._update_state_machines(group)
                    self._told_at = anyio.current_time()
                    tell(self.current_snapshot())

    def _is_routine(self, batch: Sequence[object]) -> bool:
        """True for heartbeats of a cluster at rest, soon after the last snapshot."""
        now = anyio.current_time()
        calm = now - self._moved_at > CALM_SECONDS and now - self._told_at < CALM_SNAPSHOT_SECONDS
        beats = bool(batch) and all(isinstance(one, Heartbeat) for one in batch)
        return calm and beats and not self._silent_nodes() and self._seconds_until_refresh() == math.inf

    def _is_active_supervisor(self) -> bool:
        """Whether this supervisor may publish snapshots. False after a pause of this process, until a node confirms
        that it still holds the lock. That wait ends after UNSURE_SECONDS, so that a node on which the lock cannot be
        renewed does not stop the watch."""
        now = anyio.current_time()
        sure = self.holder == NO_HOLDER or any(one.holds_lock for one in self._followers.values())
        sure = sure or not any(node.reachable for node in self.facts.nodes)
        self._unsure_since = math.inf if sure else min(self._unsure_since, now)
        return sure or now - self._unsure_since > UNSURE_SECONDS

    def _seconds_until_refresh(self) -> float:
        """Seconds until the snapshot has to be made again without an event."""
        hazy = any(not node.fresh for node in self.facts.nodes)
        return TICK_SECONDS if hazy or self._resyncing_resources() else math.inf

    def _resyncing_resources(self) -> tuple[str, ...]:
        return tuple(wanted.name for wanted in self.goal.resources if self._resource_state(wanted.name) in COPYING)

    def _resource_state(self, resource: str) -> Resource:
        wanted = next(one for one in self.goal.resources if one.name == resource)
        return classify_pair(worst_pair(self.facts, wanted, self.ledger))

    def _update_state_machines(self, group: TaskGroup) -> None:
        moves = self.counts[state_change_history.MOVES]
        self._move_tracker.update_state_machines(self.facts, self.ledger)
        self.ledger = self._move_tracker.ledger_with_identifiers(self.ledger)
        if self.counts[state_change_history.MOVES] != moves or self._told_at == -math.inf:
            self._moved_at = anyio.current_time()
        if self.counts[state_change_history.MOVES] != moves:
            for node in self.remote.config.node_names:
                self._looks.reset_backoff(node)
        self._update_resync_progress(group)

    def _update_resync_progress(self, group: TaskGroup) -> None:
        """Measure the progress of each resync. DRBD 9 sends no counters during a resync, so they are read from one
        side; both sides count the same."""
        now, copying = anyio.current_time(), self._resyncing_resources()
        if self._counted_at > self._measured_at or now - self._measured_at >= TICK_SECONDS:
            first, self._measured_at = self._measured_at == -math.inf, now
            stalled = self._move_tracker.measure_resyncs(self.facts, self.ledger)
            if first:
                self._use_disk_size_as_total()
            if stalled != self.ledger.stalled:
                self.ledger = evolve(self.ledger, stalled=stalled)
        if copying and now - self._counted_at > COUNTER_POLL_SECONDS:
            self._counted_at = now
            wanted = next(one for one in self.goal.resources if one.name == copying[0])
            for node in [name for name in wanted.nodes if name in self._followed][:1]:
                if node in self._reading_counters:  # further questions would make a busy node slower still
                    return
                self._reading_counters.add(node)
                self.counts[state_change_history.GLANCES] += 1
                group.start_soon(self._fetch_counters, node)

    def _use_disk_size_as_total(self) -> None:
        """Use the disk's size as the total of each resync that began before the watch, because its real total is
        unknown. Its percentage is then that of the disk, as in DRBD 9."""
        for name, progress in self._move_tracker.progress.items():
            size = max(sum(one.volume.size or 0 for one in node.side(name).each) for node in self.facts.nodes)
            self._move_tracker.progress[name] = evolve(progress, total=max(progress.total, size))

    # -- what comes in -------------------------------------------------------------------------------------------------

    def _handle_message(self, message: FollowerMessage | ObserverLookReturned | CountersReturned) -> None:
        if isinstance(message, ObserverLookReturned):
            self._handle_look(message)
        elif isinstance(message, CountersReturned):
            self._handle_counters(message)
        elif isinstance(message, StreamBroken):
            self._handle_stream_break(message)
        else:
            self.counts[state_change_history.LINES] += 1
            self._heard_at[message.node] = self.clock()
            self._signs.note_line(message.node, self.facts)
            if isinstance(message, FollowerStarted | MaintenanceMarkChanged | NeedsLook):
                self._ahead.drop(message.node)
            if isinstance(message, FollowerStarted):
                self._handle_follower_started(message)
            elif isinstance(message, Heartbeat):
                self._handle_heartbeat(message)
            elif isinstance(message, OtherSupervisorFound):
                self._handle_other_supervisor(message)
            elif isinstance(message, LeaseChanged):
                self._handle_lease_change(message)
            elif isinstance(message, MaintenanceMarkChanged):
                if self.marks.get(message.node, "") != message.text:
                    self._looks.request_look(message.node, CHANGE_LOOK_DELAY_SECONDS)
                    self.write(kind="marked", node=message.node, text=message.text)
                self.marks[message.node] = message.text
            elif isinstance(message, NeedsLook | KernelTroubleLogged):
                self._handle_log_or_change_hint(message)
            else:
                self._handle_drbd_event(message)

    def _handle_counters(self, message: CountersReturned) -> None:
        if self.facts.node(message.facts.name).seen_at == message.follows:  # else a look or an event may be newer
            self._drbd_events.apply_counters(message.facts)
        self._counted_at = anyio.current_time()

    def _handle_look(self, message: ObserverLookReturned) -> None:
        name = message.answer.facts.name
        self.counts[state_change_history.LOOKS] += 1
        before = self.facts.node(name)
        # our looks never overlap, and the uptime goes back if a virtual machine is reverted with its memory
        self._store.forget_order_of_looks(name)
        self._store.record_look(message.answer, message.asked_at)
        self._looked.add(name)
        self._ahead.keep(message.answer)
        self._unseen.drop_covered(name, message.asked_at)
        if self._doubted.get(name, -math.inf) >= message.asked_at:
            self._invalidate_identifiers(name)  # it was seen before what made us doubt
        for resource, side in self.facts.node(name).sides:
            old = before.side(resource)
            if not has_unread_identifiers(old) and identifiers_per_volume(side) != identifiers_per_volume(old):
                self._forget_peer_identifiers(resource, name)
        self._looks.record_look_finished(name, settled=self._is_node_settled(self.facts.node(name)))
        seen = self.facts.node(name)
        if seen.reachable and self.goal.on_nodes and seen.uptime <= BOOT_SECONDS:
            # some problems count only a minute or two after a boot, and no event says when that time is over
            self._looks.request_look(name, AFTER_BOOT_LOOK_SECONDS)
        if self._leases.get(name) and self.facts.node(name).reachable:
            self._looks.rest_after_slow_look(name, anyio.current_time() - message.asked_at)

    def _forget_peer_identifiers(self, resource: str, node: str) -> None:
        """Have the peers' identifiers read again before the next comparison, because those of this node have
        changed."""
        wanted = self.goal.resources.find(resource)
        for peer in wanted.nodes if wanted is not None else ():
            if peer != node and self.facts.node(peer).reachable:
                self._doubted[peer] = anyio.current_time()
                self._invalidate_identifiers(peer)

    def _invalidate_identifiers(self, node: str) -> None:
        self._store.forget_identifiers(node)
        self._ahead.drop(node)
        self._looks.schedule_after_change(node, EVENT_LOOK_DELAY_SECONDS)

    def _is_node_settled(self, node: NodeFacts) -> bool:
        """True if nothing on the node is changing without reporting events. If no follower is connected, its next
        attempt causes a look."""
        if not node.reachable:
            return node.name not in self._followed
        placed = self.goal.stack.layers if self.goal.stack is not None else ()
        own = {one.name for one in placed if node.name in one.nodes}
        layers = any(one.state in UNSETTLED_LAYER for one in readable_layers(self.goal, node) if one.name in own)
        pairs = any(
            self._resource_state(one.name) in UNSETTLED for one in self.goal.resources if node.name in one.nodes
        )
        # a short lease can fall between two sweeps, so that its end is not reported. A leader asks for that look itself
        unreported_lease = self.stands_by and node.lease_holder and not self._leases.get(node.name)
        return node.fresh and not (layers or pairs or unreported_lease)

    def _handle_stream_break(self, gap: StreamBroken) -> None:
        """Distrust what was seen before. A node that cannot be reached counts as looked at."""
        self.counts[state_change_history.GAPS] += 1
        self.counts[state_change_history.OVERFLOWS] += gap.overflow
        self._followed.discard(gap.node)
        self._looks.end_rests()
        self._ahead.drop(gap.node)
        self._drbd_events.on_stream_broken(gap.node)
        if gap.unreachable:
            was_seen = self.facts.node(gap.node).reachable
            self._leases.pop(gap.node, None)  # nobody knows who acts there
            self._loads.pop(gap.node, None)
            unseen = evolve(unreachable_node_facts(gap.node, gap.why), late=gap.late, inconclusive=gap.inconclusive)
            self._store.record_node(evolve(unseen, seen_at=anyio.current_time()))
            self._looked.add(gap.node)
            self._looks.cancel_looks(gap.node)
            others = [node for node in self.remote.config.node_names if node != gap.node and was_seen]
            for node in others:  # does it know that one to be off? Later its follower tells
                self._looks.request_look(node, EVENT_LOOK_DELAY_SECONDS)
        else:
            self._looks.request_look(gap.node)

    def _handle_follower_started(self, message: FollowerStarted) -> None:
        self.watchers.pop(message.node, None)
        self._followed.add(message.node)
        self._ever_followed.add(message.node)
        self._drbd_events.on_follower_started(message.node)
        self._cores[message.node] = message.cores
        self._stalls.forget(message.node)
        self._looks.request_look(message.node)

    def _handle_heartbeat(self, beat: Heartbeat) -> None:
        wish, cores = self._followers[beat.node].wish, self._cores[beat.node]
        every = math.ceil(wish.beat / wish.sweep) * wish.sweep
        self._activity[beat.node] = beat.activity
        self._loads[beat.node] = NodeLoad(beat.node, averages=beat.averages, sessions=beat.sessions, cores=cores)
        if beat.node in self.remote.config.storage_nodes:  # no write waits for a node that only votes
            self._stalls.add(beat, every=every, cores=cores, at=self.clock())
        sides = (side for _, side in self.facts.node(beat.node).sides)
        if may_look_ahead(self.goal) and self.holder != NO_HOLDER and any(one.role is Role.PRIMARY for one in sides):
            self._ahead.expect_heartbeat(beat.node, every)

    def _handle_other_supervisor(self, message: OtherSupervisorFound) -> None:
        """Another supervisor watches this node. Give up, unless we watched it before and still watch another node.

        In that case the node was rebooted, and the other supervisor is refused by the node that we still watch."""
        self.watchers[message.node] = message.holder
        if self.holder != NO_HOLDER and (message.node not in self._ever_followed or not self._followed):
            other = describe_other_run(message.who) or f"Another supervisor ({message.holder})"
            raise LeaseHeldError(
                f"{other} watches {message.node} already.\n"
                "  next: end that one first, or add --standby to wait until it has ended"
            )

    def _handle_lease_change(self, message: LeaseChanged) -> None:
        before = self._leases.get(message.node, "")
        self._leases[message.node] = message.holder
        self.suspend_looks(SUSPEND_LOOKS_SECONDS if message.holder else 0)
        # a short command can take the lease and give it back between two sweeps
        passed = self._epochs.get(message.node, message.epoch) != message.epoch
        self._epochs[message.node] = message.epoch
        if (before or passed) and not message.holder:  # what it did is seen from here on
            self._looks.end_rests()
            self._looks.request_look(message.node)

    def _handle_log_or_change_hint(self, message: NeedsLook | KernelTroubleLogged) -> None:
        if isinstance(message, KernelTroubleLogged) and message.trouble.kind is LogEventKind.PEER_SILENT:
            self._gave_up_at[message.node] = self.clock()  # DRBD's own event causes the look
            return
        if isinstance(message, KernelTroubleLogged):
            self.counts[state_change_history.LOGGED] += 1
            self._recent_log.store_line(message)
        if isinstance(message, KernelTroubleLogged) or message.what == UNREADABLE:
            # it may say the same again and again
            self._looks.request_look(message.node, EVENT_LOOK_DELAY_SECONDS, LOG_LOOK_SPACING_SECONDS)
        elif message.what == ADDRESS_ADDED and message.text == replication_address(self.remote.config, message.node):
            # drbdadm fails while the address is away, so a look during a flap has raised an alarm
            self._looks.request_look(message.node, CHANGE_LOOK_DELAY_SECONDS)
        elif message.what not in (ADDRESS_DELETED, ADDRESS_ADDED) or message.text in self._client_addresses():
            probes = {one.name: one.every for one in self._followers[message.node].wish.probes}
            self._unseen.add(message, probes, at=self.clock(), steady=anyio.current_time())
            self._store.record_node(self._ended_units.mark_ended_units_down(self.facts.node(message.node), message))
            self._looks.request_look(message.node, CHANGE_LOOK_DELAY_SECONDS)

    def _client_addresses(self) -> set[str]:
        """Return the addresses that clients use, in the form in which `ip` prints them."""
        config = self.remote.config
        addresses = (*(one.address for one in config.service.values()), *config.samba.addresses)
        return {str(ip_interface(one).ip) for one in addresses if one}

    def _handle_drbd_event(self, message: Any) -> None:
        """Take in a line of DRBD. If it leaves something open, look at both sides."""
        self.counts[state_change_history.EVENTS] += 1
        told = self._drbd_events.apply_line(message)
        if told.counted:
            self._counted_at = anyio.current_time()
        if told.moved and outdates_look(self.goal, message.node, self.facts.node(message.node).side(told.resource)):
            self._ahead.drop(message.node)
        if told.moved:
            self._looks.schedule_after_change(message.node, EVENT_LOOK_DELAY_SECONDS)
            self._shorten_lost_peer_timeout(message.node, told.resource)
        if told.rotated:
            self._forget_peer_identifiers(told.resource, message.node)

    def _shorten_lost_peer_timeout(self, node: str, resource: str) -> None:
        """Shorten the silence timeout of each peer that this node's DRBD is not connected to, so that the peer has to
        show soon that it runs."""
        wanted = next((one for one in self.goal.resources if one.name == resource), None)
        for peer in wanted.nodes if wanted is not None else ():
            if (
                peer != node
                and peer in self._followers
                and not self.facts.node(node).side(resource).towards((peer,)).connected
            ):
                self._followers[peer].shorten_silence_timeout()
                if peer in self._ahead.silent and peer in self._followed and self.look_made_ahead(node) is not None:
                    self.suspend_looks(TICK_SECONDS)  # a take-over is about to begin, and a look would be in its way

    # -- looking -------------------------------------------------------------------------------------------------------

    async def _look_at_node(self, node: str) -> None:
        asked = anyio.current_time()
        self._queues.put_answer(ObserverLookReturned(await self.remote.look_at_node(node), asked))

    async def _fetch_counters(self, node: str) -> None:
        before = self.facts.node(node)
        self._queues.put_answer(CountersReturned(await self.remote.fetch_resync_counters(before), before.seen_at))
        self._reading_counters.discard(node)

    def current_snapshot(self) -> ClusterSnapshot:
        """Build a snapshot of the cluster for the listeners."""
        return ClusterSnapshot(
            self.remote.config.cluster.name,
            self.clock(),
            self.goal,
            self.facts,
            self._history.machine_states,
            tuple(self._history.moves),
            progress=tuple(self._move_tracker.progress.items()),
            counts=dict(self.counts),
            loads=tuple(self._loads.values()),
            leases=tuple(self._leases.items()),
            marks=tuple(self.marks.items()),
            followed=frozenset(self._followed),
            stamps=tuple(self._drbd_events.stamps.items()),
            silent=self._silent_nodes(),
            gave_up=tuple(self._gave_up_at.items()),
            stalls=tuple(self._stalls.found),
            unseen_changes=self._unseen.oldest,
        )

    def _silent_nodes(self) -> tuple[tuple[str, float], ...]:
        """Return each silent node with the time when it fell silent. That time is taken as halfway between its last
        line and the heartbeat that did not come."""
        now, beats = self.clock(), {node: one.wish.beat for node, one in self._followers.items()}
        return tuple(
            (node, at + beats[node] / 2)
            for node, at in self._heard_at.items()
            if now - at > beats[node] + self.remote.config.supervise.sweep or not self.facts.node(node).reachable
        )


def unreachable_node_facts(name: str, why: str) -> NodeFacts:
    """Return the facts of a node that cannot be reached, or was not looked at yet."""
    return NodeFacts(name, Node.UNREACHABLE, -math.inf, why)
