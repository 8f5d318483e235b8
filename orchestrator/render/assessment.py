"""Shows a split brain: both sides, and what each choice of victim would lose."""

from __future__ import annotations

from typing import TextIO

from rich.table import Table

from orchestrator.render import ROOMY, console, say
from states.amounts import size_words
from states.planning.assessment import Assessment, Choice


def draw_assessment(found: Assessment, stream: TextIO) -> None:
    """Print what happened, each choice with what it would lose, and what to type."""
    out = console(stream)
    if not found.known:
        say(out, f"{found.resource}: whether it is split brain is not known: {found.why}", "yellow")
        return
    if not found.split:
        say(out, f"{found.resource}: no split brain: {found.why}")
        if found.type_next:
            say(out, f"type next: {found.type_next}")
        return
    say(out, f"{found.resource} is in split brain: both nodes went on alone, and only one side's changes can stay.", "bold red")
    if not found.ancestor:
        say(out, "The nodes lost contact long ago, so the amounts below may be too low.", "yellow")
    table = Table(padding=(0, 1 if out.width >= ROOMY else 0))
    for heading in ("node", "role", "disk", "connection", "changed since", "serves"):
        table.add_column(heading, overflow="fold")  # a node's name has to be whole: it is typed next
    for side in found.sides:
        changed = _amount(side.changed, side.remark)
        table.add_row(side.node, side.role, side.disk, side.connection, changed, side.serves or "-")
    out.print(table)
    _draw_volumes(found, stream)
    _draw_others(found, stream)
    if found.agreed is not None:
        say(out, f"A recovery has begun. The victim is {found.agreed.consent.victim}. The archive is "
            f"{found.agreed.saved or 'not written yet'}. To continue, type:\n    {found.command}", "bold")
    if found.harmless is not None:
        say(out, f"No choice is needed, because {found.harmless} has changed nothing. Type:\n    {found.command}", "bold green")
        return
    for choice in found.choices:
        _draw_choice(found, choice, stream)


def _draw_others(found: Assessment, stream: TextIO) -> None:
    """What this recovery does not repair."""
    out = console(stream)
    if found.twin:
        say(out, f"{found.third} has the same data as {found.twin}. If {found.twin} is the victim, both lose these changes.")
    elif found.third:
        say(out, f"{found.third} has a third copy. If it has changes that neither side has, it needs a recovery of its own afterwards.")
    if found.beside:
        say(out, f"{' and '.join(found.beside)} also has a split brain. To repair all together: --all", "yellow")
    if found.left:
        say(out, f"This repairs {found.resource} only. The victim also stops what uses {' and '.join(found.left)}, and can start it again "
                 "only when that is repaired, too. `orchestrate status` says what is wrong there.", "yellow")


def _amount(changed: int | None, remark: str) -> str:
    return "not known while it is down" if changed is None else size_words(changed) + remark


def _draw_volumes(found: Assessment, stream: TextIO) -> None:
    """What each side changed of each volume, where there are several: they are saved and discarded together."""
    if not any(side.volumes for side in found.sides):
        return
    table = Table(padding=(0, 1), title="The victim loses its changes to all volumes.", title_justify="left")
    for heading in ("volume", "size", *(f"changed on {side.node}" for side in found.sides)):
        table.add_column(heading, overflow="fold")
    sides = [{one.number: one for one in side.volumes} for side in found.sides]
    for number in sorted({number for side in sides for number in side}):
        volumes = [side.get(number) for side in sides]
        size = next((one.size for one in volumes if one is not None and one.size is not None), None)
        table.add_row(f"{found.resource}/{number}", "?" if size is None else size_words(size),
                      *("not there" if one is None else _amount(one.changed, one.remark) for one in volumes))
    console(stream).print(table)


def _draw_choice(found: Assessment, choice: Choice, stream: TextIO) -> None:
    """What one choice of victim would lose, and the command for it."""
    out = console(stream)
    if choice.refused is not None and not choice.by_hand_first:
        say(out, f"{choice.victim} cannot be the victim: {choice.refused}", "yellow")
        return
    if choice.hangs:
        say(out, _power(choice), "yellow")
    remark = next(side.remark for side in found.sides if side.node == choice.victim)
    lost = "it has no changes to lose" if choice.loses == 0 else "it loses its changes, which are saved first" + (
        ". Their amount is known when its disk is up" if choice.loses is None else f" (at most {size_words(choice.loses)}{remark})")
    say(out, f"If {choice.victim} is the victim, {lost}. To choose it, type:", "bold")
    say(out, f"    {found.choosing(choice)}")


def _power(choice: Choice) -> str:
    """What is done about a victim that hangs."""
    hung = f"{choice.victim} hangs ({', '.join(choice.hangs)})."
    if choice.refused is None:
        return (f"{hung} If it still hangs after half a minute, its fence agent switches it off and on. Data on its disk stay. "
                "Data that it never wrote to the disk are lost already.")
    return f"{hung} Only a power cycle helps: {choice.refused.remedy}"
