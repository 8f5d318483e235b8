"""What to do next, as a value: the machine, the command, the reason, and what it may cost."""

from __future__ import annotations

import shlex
from enum import Enum

from attrs import evolve, frozen

PROGRAM = "orchestrate"


class ManualTaskKind(Enum):
    """Kinds of work that no command of ours can do."""

    __hash__ = object.__hash__  # as in `ToolOutputEnum`

    SWITCH_OFF = "switch-off"
    SWITCH_ON = "switch-on"
    MAKE_REACHABLE = "make-reachable"
    REPAIR_NETWORK = "repair-network"
    REPLACE_DISK = "replace-disk"
    REPAIR_NODE = "repair-node"
    EDIT_CONFIG = "edit-config"
    DECIDE = "decide"
    WAIT = "wait"


@frozen
class ManualTask:
    """Work for a person. `words`: an instruction without its full stop. `node`: the one that it is about, "" if there
    is none."""

    kind: ManualTaskKind
    words: str
    node: str = ""


@frozen
class Advice:
    """One next step.

    `reason`: what the command is for ("to serve without nas01"). `command`: its words, without `-c FILE`, which whoever
    prints it adds. `machine`: the node to type it on; "" for the machine that has cluster.toml. `cost`: a sentence
    about what may be lost or interrupted, "" if nothing can. `first`: what a person has to do before the command, or in
    place of one. `repeats`: the command is the one that was refused, and only whoever prints the advice knows it.
    `otherwise`: a way with a risk, for somebody who cannot take this one.
    """

    reason: str = ""
    command: tuple[str, ...] = ()
    machine: str = ""
    cost: str = ""
    first: ManualTask | None = None
    repeats: bool = False
    otherwise: Advice | None = None

    @property
    def is_actionable(self) -> bool:
        """Whether the advice has a task or a command, and so is more than a sentence."""
        return self.first is not None or bool(self.command)

    def __str__(self) -> str:
        """The sentences for people. The command is last, so that it can be copied."""
        lead = self.reason or ("then" if self.first is not None and self.command else "")
        if self.command and self.machine:
            lead = f"{lead}, type on {self.machine}" if lead else f"type on {self.machine}"
        typed = ": ".join(part for part in (lead, shlex.join(self.command)) if part)
        first, *later = [
            part for part in (self.first.words if self.first is not None else "", self.cost, typed) if part
        ] or [""]
        risky = [f"If you cannot, and accept a risk: {self.otherwise}"] if self.otherwise else []
        return ". ".join([first, *(_capitalize_sentence(part, self) for part in later), *risky])


def _capitalize_sentence(words: str, advice: Advice) -> str:
    """Return `words` as the start of a new sentence. A name or a command keeps its small letter."""
    if words == shlex.join(advice.command):
        return f"Type: {words}"
    opening = words.split(maxsplit=1)[0].rstrip(":,")
    return words[0].upper() + words[1:] if opening in ("to", "then", "type", "if", "when") else words


def orchestrate_command(*words: str) -> tuple[str, ...]:
    """The words of a command of this program."""
    return (PROGRAM, *words)


def as_advice(remedy: str | Advice) -> Advice:
    """Return `remedy` as an Advice. Plain words become advice that has no command for a script."""
    return remedy if isinstance(remedy, Advice) else Advice(remedy)


def advise_repair(node: str, words: str, then: tuple[str, ...] = ()) -> Advice:
    """Return advice to do work on a node, or on several if `node` is "". `then`: the `orchestrate` command to run
    afterwards."""
    return Advice(command=then, first=ManualTask(ManualTaskKind.REPAIR_NODE, words, node))


def advise_edit(words: str, then: tuple[str, ...] = ()) -> Advice:
    """Return advice to change cluster.toml. `then`: the `orchestrate` command to run afterwards."""
    return Advice(command=then, first=ManualTask(ManualTaskKind.EDIT_CONFIG, words))


def advise_decision(words: str, page: str = "") -> Advice:
    """Return advice to make a choice that only a person can make. `page`: the page of `explain` about that choice."""
    task = ManualTask(ManualTaskKind.DECIDE, words)
    return Advice("to read how", orchestrate_command("explain", page), first=task) if page else Advice(first=task)


def advise_script(node: str, reason: str, script: str) -> Advice:
    """Return advice to run several commands in the shell of a node."""
    return Advice(reason, ("sh", "-c", script), node)


UP, STATUS, CHECK = orchestrate_command("up"), orchestrate_command("status"), orchestrate_command("check")
APPLY_CONFIG = (*UP, "--apply-config")
RUN_AGAIN_TEXT = "run the same command again"
"""What a refusal says to somebody who has just typed a command."""


def advise_node_before_risk(lost: str, risky: Advice) -> Advice:
    """Return the choice between bringing a node back, which is safe, and going on without it."""
    task = ManualTask(ManualTaskKind.SWITCH_ON, f"switch {lost} on, which loses nothing", lost)
    return Advice(command=UP, first=task, otherwise=risky)


def with_command_to_repeat(advice: Advice, command: tuple[str, ...]) -> Advice:
    """Fill in the command that advice of `task_then_retry_advice` asks to repeat. Any other advice stays as it is."""
    return evolve(advice, reason="", command=command, repeats=False) if command and advice.repeats else advice


def reword_advice_for_status(remedy: str | Advice) -> Advice:
    """Reword advice for a status or an alarm. Their reader has no command to repeat, so the advice names `up`."""
    advice = with_command_to_repeat(as_advice(remedy), UP)
    return evolve(advice, reason=advice.reason.replace(RUN_AGAIN_TEXT, shlex.join(UP)))


def task_then_retry_advice(task: ManualTask, cost: str = "") -> Advice:
    """Return advice to do a task, and then to repeat the command that was refused."""
    return Advice(f"then {RUN_AGAIN_TEXT}", cost=cost, first=task, repeats=True)


def advise_discarding(resource: str, node: str, *, may_have_own_writes: bool = True) -> Advice:
    """Have DRBD 9 copy the other node over this one, whatever their generation identifiers say."""
    keep = f"{node} may hold writes of its own: keep them first (orchestrate explain 'Save the victim')"
    reconnect = f"drbdadm disconnect {resource}; drbdadm connect --discard-my-data {resource}"
    first = ManualTask(ManualTaskKind.DECIDE, keep, node) if may_have_own_writes else None
    return Advice("", ("sh", "-c", reconnect), node, first=first)
