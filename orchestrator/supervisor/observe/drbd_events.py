"""Updates the facts with the events that DRBD prints on a node, or, if it prints none, with lines of /proc/drbd."""

from __future__ import annotations

from attrs import define, field, frozen

from orchestrator.drbd.events2 import DrbdEvent, apply_drbd_event
from orchestrator.drbd.proc_drbd import events_from_proc_line, out_of_sync_event
from orchestrator.node.follow.event_streams import DrbdEventReceived
from orchestrator.node.follow.follower_messages import ProcDrbdLine
from orchestrator.run.fact_store import FactStore, event_reported_state
from states.model.facts import NodeFacts
from states.model.per_volume_facts import has_unread_identifiers
from states.model.resource_on_node import join_volumes

FIELDS_UNKNOWN_IF_UNPARSED = (("device", "disk"), ("connection", "connection"), ("peer-device", "replication"))
"""What a line that cannot be read may have changed. All of that is unknown until the next look."""


@frozen
class EventEffect:
    """What a line has changed. `moved`: a state; `counted`: a counter; `rotated`: the identifiers, which have to be
    read again."""

    resource: str = ""
    moved: bool = False
    counted: bool = False
    rotated: bool = False


@define
class DrbdEventFolder:
    """Folds DRBD's events into `store`. `minors`: the resource of each minor number; `numbers`: its volume, if it is
    not volume 0.

    If `drbdsetup events2` works on a node, only counters are taken from its /proc/drbd."""

    minors: dict[int, str]
    store: FactStore
    numbers: dict[int, int] = field(factory=dict)
    stamps: dict[str, str] = field(factory=dict)
    """Each node's own time of its newest event."""
    _speaking: set[str] = field(factory=set)
    _modules: dict[str, str] = field(factory=dict)

    def on_follower_started(self, node: str) -> None:
        """A follower has started on that node."""
        self._speaking.discard(node)

    def on_stream_broken(self, node: str) -> None:
        """The follower of that node has ended."""
        self._speaking.discard(node)
        self.store.record_event(DrbdEventReceived(node, None))

    def apply_counters(self, seen: NodeFacts) -> None:
        """Take in counters that were fetched. States are not taken from them, because events that came meanwhile are
        newer."""
        node = self.store.facts.node(seen.name)
        for resource, side in seen.sides:
            if node.has_resource(resource):
                counts = {one.volume.number: one.out_of_sync for one in side.each if one.out_of_sync is not None}
                known = node.side(resource).each
                volumes = tuple(
                    [one.changed(out_of_sync=counts.get(one.volume.number, one.out_of_sync)) for one in known]
                )
                node = node.with_side(resource, join_volumes(volumes))
        self.store.record_node(node)

    def apply_line(self, said: DrbdEventReceived | ProcDrbdLine) -> EventEffect:
        """Take in one line."""
        if isinstance(said, DrbdEventReceived):
            self._speaking.add(said.node)
            if said.event is not None and said.event.at:
                self.stamps[said.node] = said.event.at
            return self._apply_event(said.node, said.event) if said.event is not None else EventEffect()
        if said.minor is None:  # it comes with every counter: only what is new says something
            before, self._modules[said.node] = self._modules.get(said.node, ""), said.text
            return EventEffect(moved=before not in ("", said.text))
        resource, volume = self.minors.get(said.minor, ""), self.numbers.get(said.minor, 0)
        if not resource:
            return EventEffect()
        if said.node in self._speaking:
            event = out_of_sync_event(resource, said.text, volume)
            return self._apply_event(said.node, event) if event is not None else EventEffect()
        events = events_from_proc_line(resource, said.minor, said.text, volume)
        found = EventEffect(resource, moved=not events)  # what cannot be read is not known, and looked at
        events = events or tuple(
            DrbdEvent("change", kind, (("name", resource), ("volume", str(volume)), (word, "")))
            for kind, word in FIELDS_UNKNOWN_IF_UNPARSED
        )
        for event in events:
            one = self._apply_event(said.node, event)
            found = EventEffect(
                resource, found.moved or one.moved, found.counted or one.counted, found.rotated or one.rotated
            )
        return found

    def _apply_event(self, name: str, event: DrbdEvent) -> EventEffect:
        node = self.store.facts.node(name)
        if not node.has_resource(event.resource):
            return EventEffect()
        before = node.side(event.resource)
        after = apply_drbd_event(event, before)
        counted = event.get("out-of-sync") is not None
        moved = event_reported_state(before) != event_reported_state(after)
        rotated = has_unread_identifiers(after) and not has_unread_identifiers(before)
        if moved or rotated:
            self.store.record_event(DrbdEventReceived(name, event), after)
        elif after != before:  # a counter: the node is still as it was looked at
            self.store.record_node(node.with_side(event.resource, after))
        return EventEffect(event.resource, moved, counted, rotated)
