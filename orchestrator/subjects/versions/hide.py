"""Hides a path in the versions of both nodes, shows it again, and lists such paths. The nodes do it with `hiding.py`."""

from __future__ import annotations

from attrs import frozen

from orchestrator.errors import ConfigError
from orchestrator.subjects.versions.covers import is_within
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import VersionedPair
from orchestrator.subjects.versions.paths import PathInMount
from states.subjects.versions.hidden import NO_VERSION, Hiding, decide, merge_hidings, parse_hidings


@frozen
class HiddenLists:
    """The decisions of each node that answers."""

    by_node: dict[str, list[Hiding]]

    @property
    def decisions(self) -> list[Hiding]:
        """The last one about each path."""
        return merge_hidings(one for hidings in self.by_node.values() for one in hidings)

    def nodes_without(self, hiding: Hiding) -> list[str]:
        """The nodes that have not learnt of a decision."""
        return [node for node, hidings in self.by_node.items() if hiding not in hidings]

    def around(self, place: PathInMount) -> list[Hiding]:
        """The hidden paths that are this one, or a folder above it."""
        hidden = (
            one for one in self.decisions if one.is_hidden and one.mount == place.mount and one.until != NO_VERSION
        )
        return [one for one in hidden if is_within(place.names, one.names)]


async def read_lists(pair: VersionedPair) -> HiddenLists:
    """Raises StepFailedError."""
    answers = await pair.on_each("list the hidden paths", "hidden")
    return HiddenLists({node: parse_hidings(rows) for node, rows in answers.items()})


async def hide(pair: VersionedPair, place: PathInMount, now: float) -> tuple[PathInMount, int]:
    """Hide a path on each node that answers. Returns it as the server spells it, and how many versions have it. Raises
    ConfigError and StepFailedError."""
    if not place.names:
        raise ConfigError("that is the whole file system.\n  To delete its versions: orchestrate versions delete --all")
    place, rows = await pair.history_of(place)
    if not any(row["kind"] for row in rows):
        raise ConfigError("no version has that path.\n  To see similar names, give it to `orchestrate versions list`")
    transport, node = pair.remote.transport, pair.serving_node()
    if await run_on_node(transport, node, "read its versions", "is_link", mount=place.mount, names=place.names):
        raise ConfigError("that path is a symbolic link.\n  Hide the file or folder to which it leads")
    known = (await read_lists(pair)).decisions
    await _tell_nodes(pair, [*known, decide(known, place.mount, place.names, now, is_hidden=True)])
    return place, sum(bool(row["kind"]) for row in rows[:-1])


async def unhide(pair: VersionedPair, place: PathInMount, now: float) -> list[Hiding]:
    """Show a path again on each node that answers. Returns the hidden folders that it still lies in. Raises ConfigError
    and StepFailedError."""
    lists = await read_lists(pair)
    known, above = lists.decisions, [one for one in lists.around(place) if len(one.names) < len(place.names)]
    alike = (one for one in known if one.mount == place.mount and len(one.names) == len(place.names))
    own = [one for one in alike if is_within(place.names, one.names)]
    if not own:
        raise ConfigError("that path was not hidden by itself.\n  To list the hidden ones: orchestrate versions hidden")
    await _tell_nodes(
        pair, [*known, *(decide(known, one.mount, one.names, now, is_hidden=False, until=one.until) for one in own)]
    )
    return above


async def _tell_nodes(pair: VersionedPair, hidings: list[Hiding]) -> None:
    await pair.on_each("change the hidden paths", "learn_hidden", hidings=merge_hidings(hidings))
