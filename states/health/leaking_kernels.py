"""The kernels that lose memory with each file that GFS2 reads."""

from __future__ import annotations

import re

from states.model.remedy import Advice, advise_decision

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
