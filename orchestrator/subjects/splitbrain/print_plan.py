"""Shows a split brain: both sides, and what each choice of victim would lose."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TextIO

from rich.table import Table

from orchestrator.config import Config
from orchestrator.render import WIDE_TERMINAL_COLUMNS, make_console, print_wrapped
from orchestrator.subjects.splitbrain.file_changes import FileReport
from orchestrator.subjects.splitbrain.losses import loss_of
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.layer_names import plain_name
from states.model.size_format import format_size
from states.model.state_enums import Layer, Role
from states.subjects.splitbrain.assessment import SplitBrainAssessment, VictimOption

UNRELATED_NOTE = (
    "The two disks never belonged together. First make sure that cluster.toml names the right disks. "
    "The victim's whole disk is overwritten."
)
LOST_COUNT_NOTE = (
    "DRBD no longer knows when the nodes parted, so it cannot count their changes. The files are compared instead, and "
    "the victim gets a copy of the whole disk."
)


def print_split_brain_assessment(
    found: SplitBrainAssessment, stream: TextIO, served: Mapping[str, str], files: FileReport | None = None
) -> None:
    """Print each choice with what it would lose and what to type, and then both sides. `served`: what clients get from
    each node."""
    out = make_console(stream)
    if not found.known:
        print_wrapped(out, f"{found.resource}: whether it is split brain is not known: {found.why}", "yellow")
        return
    if not found.split:
        print_wrapped(out, f"{found.resource}: no split brain: {found.why}")
        if found.type_next:
            print_wrapped(out, f"type next: {found.type_next}")
        return
    print_wrapped(
        out,
        f"{found.resource} is in split brain: both nodes went on alone, and only one node's changes can stay.",
        "bold red",
    )
    if found.unrelated:
        print_wrapped(out, UNRELATED_NOTE, "yellow")
    elif not found.ancestor:
        print_wrapped(out, LOST_COUNT_NOTE, "yellow")
    _print_what_stays_unrepaired(found, stream)
    _print_choices(found, files, stream)
    table = Table(padding=(0, 1 if out.width >= WIDE_TERMINAL_COLUMNS else 0))
    for heading in ("node", "role", "disk", "connection", "changed since", "serves"):
        table.add_column(heading, overflow="fold")  # a node's name has to be whole: it is typed next
    for side in found.sides:
        changed = _format_changed_size(side.changed, side.crash_overcount_note) if found.ancestor else "not counted"
        table.add_row(side.node, side.role, side.disk, side.connection, changed, served[side.node] or "-")
    out.print(table)
    _print_changes_per_volume(found, stream)


def _print_choices(found: SplitBrainAssessment, files: FileReport | None, stream: TextIO) -> None:
    out = make_console(stream)
    if found.agreed is not None:
        print_wrapped(
            out,
            f"A recovery has begun. The victim is {found.agreed.consent.victim}. The archive is "
            f"{found.agreed.saved or 'not written yet'}. To continue, type:\n    {found.recovery_command}",
            "bold",
        )
    if found.harmless is not None:
        print_wrapped(
            out,
            f"No choice is needed, because {found.harmless} has changed nothing. Type:\n    {found.recovery_command}",
            "bold green",
        )
        return
    idle = [side.node for side in found.sides if side.role != Role.PRIMARY.value]
    if found.agreed is None and any(
        [one.victim] == idle and one.refusal is None and not one.hangs for one in found.choices
    ):
        print_wrapped(out, f"No client is interrupted if {idle[0]} is the victim.")
    for choice in found.choices:
        _print_victim_option(found, choice, files, stream)
    print_wrapped(out, "Afterwards, `orchestrate splitbrain put-back` puts the victim's saved files beside the others.")


def _print_what_stays_unrepaired(found: SplitBrainAssessment, stream: TextIO) -> None:
    """Print what this recovery does not repair."""
    out = make_console(stream)
    if found.twin:
        print_wrapped(
            out,
            f"{found.third} has the same data as {found.twin}. If {found.twin} is the victim, both lose these changes.",
        )
    elif found.third:
        print_wrapped(
            out,
            f"{found.third} has a third copy. If it has changes that neither node has, it needs a recovery of its own "
            "afterwards.",
        )
    if found.beside:
        print_wrapped(
            out, f"{' and '.join(found.beside)} also has a split brain. To repair all together: --all", "yellow"
        )
    if found.left:
        print_wrapped(
            out,
            f"This repairs {found.resource} only. The victim also stops what uses {' and '.join(found.left)}, and can "
            "start it again only when that is repaired, too. `orchestrate status` says what is wrong there.",
            "yellow",
        )


def _format_changed_size(changed: int | None, remark: str) -> str:
    return "not known while it is down" if changed is None else format_size(changed) + remark


def _print_changes_per_volume(found: SplitBrainAssessment, stream: TextIO) -> None:
    """Print how much each side has changed of each volume, if there are several. They are saved and discarded
    together."""
    if not any(side.volumes for side in found.sides):
        return
    table = Table(padding=(0, 1), title="The victim loses its changes to all volumes.", title_justify="left")
    for heading in ("volume", "size", *(f"changed on {side.node}" for side in found.sides)):
        table.add_column(heading, overflow="fold")
    sides = [{one.number: one for one in side.volumes} for side in found.sides]
    for number in sorted({number for side in sides for number in side}):
        volumes = [side.get(number) for side in sides]
        size = next((one.size for one in volumes if one is not None and one.size is not None), None)
        table.add_row(
            f"{found.resource}/{number}",
            "?" if size is None else format_size(size),
            *(
                "not there" if one is None else _format_changed_size(one.changed, one.crash_overcount_note)
                for one in volumes
            ),
        )
    make_console(stream).print(table)


def _print_victim_option(
    found: SplitBrainAssessment, choice: VictimOption, files: FileReport | None, stream: TextIO
) -> None:
    """Print what one choice of victim would lose, and the command for it."""
    out = make_console(stream)
    said = f"If {choice.victim} is the victim, {_describe_loss(found, choice, files)}."
    if choice.refusal is not None and not choice.needs_manual_power_cycle:
        if files is not None and files.changes:
            print_wrapped(out, said, "bold")
        print_wrapped(out, f"{choice.victim} cannot be the victim: {choice.refusal}", "yellow")
        return
    if choice.hangs:
        print_wrapped(out, _power_cycle_hint(choice), "yellow")
    print_wrapped(out, f"{said} To choose it, type:", "bold")
    print_wrapped(out, f"    {found.command_for_choice(choice)}")


def _describe_loss(found: SplitBrainAssessment, choice: VictimOption, files: FileReport | None) -> str:
    side = next(side for side in found.sides if side.node == choice.victim)
    if choice.loses == 0:
        return "it has no changes to lose"
    if files is not None and files.changes and not files.unmapped:
        so_far = "so far " * (side.role == Role.PRIMARY.value)
        return f"{so_far}{loss_of(files, choice.victim).words}. Its changes are saved first"
    if choice.loses is not None:
        amount = f" (at most {format_size(choice.loses)}{side.crash_overcount_note})"
    else:
        amount = ". Their amount is known when its disk is up" * (found.ancestor and side.changed is None)
    return f"it loses its changes, which are saved first{amount}"


def _power_cycle_hint(choice: VictimOption) -> str:
    """What is done about a victim that hangs."""
    hung = f"{choice.victim} hangs ({', '.join(map(plain_name, choice.hangs))})."
    if choice.refusal is None:
        return (
            f"{hung} If it still hangs after half a minute, its fence agent switches it off and on. Data on its disk "
            "stay. Data that it never wrote to the disk are lost already."
        )
    return f"{hung} Only a power cycle helps: {choice.refusal.remedy}"


def describe_served(config: Config, goal: Goal, facts: ClusterFacts, resource: str, node: str) -> str:
    """Describe what a node serves from a resource: its shares and exports, otherwise its services, or its mounts. "" if
    it serves nothing."""
    layers = goal.stack.layers_on_resource(resource) if goal.stack is not None else ()
    up = [one for one in layers if facts.node(node).layer(one.name).state is Layer.UP]
    kinds = {one.spec.name for one in up}
    services = [
        name
        for name, section in config.service.items()
        if section.resource == resource
        and all(one in up for one in layers if one.subject == name and one.spec.name in ("mount", "units", "address"))
        and any(one.subject == name and one.spec.stop for one in up)
    ]
    mounted = [one.subject for one in up if one.spec.name == "mount" and config.has_gfs2]
    shares = [
        name
        for name, one in config.share.items()
        if one.service in services or (one.filesystem in mounted and "samba" in kinds)
    ]
    exports = [
        name
        for name, one in config.export.items()
        if one.service in services or (one.filesystem in mounted and "nfs" in kinds)
    ]
    return (
        ", ".join(filter(None, (_named("share", shares), _named("export", exports))))
        or _named("service", services)
        or _named("mount", [config.mounts[name] for name in mounted])
    )


def _named(kind: str, names: list[str]) -> str:
    return f"the {kind}{'s' if len(names) > 1 else ''} {', '.join(names)}" if names else ""
