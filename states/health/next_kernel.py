"""Whether a node can still serve with the kernel of its next boot. Pure."""

from __future__ import annotations

import re

from attrs import frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind, advise_decision, orchestrate_command

RULE = "kernel-leaks"
LEAKING_LINUX = ((7, 2), (7, 3))
"""Their gfs2_meta_read (fs/gfs2/meta_io.c) takes a reference to each block that it reads, which nothing gives back."""
HARM = "may lose memory with each file that GFS2 reads, until the node hangs"


def linux_series(release: str) -> tuple[int, ...]:
    """Return the first two numbers of a kernel's release."""
    return tuple(map(int, re.findall(r"\d+", release)[:2]))


def leaks(release: str) -> bool:
    """Whether the fault is known in the series of this release."""
    return linux_series(release) in LEAKING_LINUX


def advise_other_kernel(task: str) -> Advice:
    """Return advice to do `task`, or to give the owner's word."""
    return advise_decision(
        f"{task}. If you have tested this one, write accept_leaking_kernel = true into [cluster]", RULE
    )


NEXT_KERNEL = ProblemKind("next-kernel", Severity.WARNING)


@frozen
class NextKernel:
    """The kernel that a node boots next and the kernel that it runs, each with its DRBD. `release`: the kernel that the
    node boots next. `drbd`: the version of that kernel's module; None if it has none, "" if the module tells no
    version. `running`, `running_drbd`: the same of the kernel that runs. `is_guessed`: the boot loader did not say
    which kernel it starts, so this is the newest one. `wants_drbd_9`, `refuses_leaks`: cluster.toml says so."""

    node: str
    release: str
    drbd: str | None
    running: str
    running_drbd: str | None
    is_guessed: bool = False
    wants_drbd_9: bool = False
    refuses_leaks: bool = False


def leaking_kernel_finding(kernel: NextKernel) -> Problem | None:
    """Return a finding if the next boot takes a node with GFS2 to a kernel that leaks memory. A node that runs one
    already loses nothing by that, and needs its reboots."""
    if not (kernel.refuses_leaks and leaks(kernel.release)) or leaks(kernel.running):
        return None
    what, seen = f"the kernel that {kernel.node} boots next {HARM}", f"the fault is known in Linux {kernel.release}"
    advice = advise_other_kernel(f"on {kernel.node}, remove that kernel, or keep apt from installing it")
    return Problem(NEXT_KERNEL, kernel.node, what, seen, advice)


def next_kernel_finding(kernel: NextKernel) -> Problem | None:
    """Return a finding if the next kernel lacks DRBD, or has another generation that cluster.toml does not ask for. A
    node that has no DRBD now gets none here, because that is a finding of its own."""
    now, then = kernel.running_drbd, kernel.drbd
    if now is None:
        return None
    upgrades = bool(now and then) and (_generation(now), _generation(then or "")) == ("8.4", "9")
    if upgrades and kernel.wants_drbd_9:
        return None
    if then is None:
        what = "has no DRBD"
    elif now and then and _generation(now) != _generation(then):
        what = f"has DRBD {_generation(then)}, but DRBD {_generation(now)} runs"
    else:
        return None
    which = "the newest installed kernel" if kernel.is_guessed else "the next kernel"
    seen = f"{which} is {kernel.release}, with {f'DRBD {then}' if then else 'no module drbd'}; "
    seen += f"{kernel.running} runs, with DRBD {now or 'of an unknown version'}"
    task = f"on {kernel.node}, install DRBD{f' {_generation(now)}' if now else ''} for {kernel.release} before it boots"
    task += ". To go to DRBD 9 instead, write drbd_version = 9 in [cluster] of cluster.toml" if upgrades else ""
    page = orchestrate_command("explain", "kernel-upgrade")
    advice = Advice("to see how", page, first=ManualTask(ManualTaskKind.REPAIR_NODE, task, kernel.node))
    return Problem(NEXT_KERNEL, kernel.node, f"the kernel that {kernel.node} boots next {what}", seen, advice)


def _generation(version: str) -> str:
    """Return the generation of a DRBD version: 8.3, 8.4 or 9. Versions of one generation have the same metadata and
    configuration."""
    major, _, rest = version.partition(".")
    return f"8.{rest.partition('.')[0]}" if major == "8" else major
