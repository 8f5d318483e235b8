"""Finds mistakes in [witness], and clusters in which a witness cannot decide."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import Config
from orchestrator.config.validate_on_nodes import HOST
from orchestrator.subjects.witness.files import witness_of


def witness_problems(config: Config) -> Iterator[str]:
    """What is wrong, each as `key: what was expected`."""
    witness = witness_of(config)
    expected = {
        "address": ("a host name or an IP address", re.fullmatch(HOST, witness.address)),
        "address_on_nodes": ("a host name or an IP address", re.fullmatch(f"({HOST})?", witness.address_on_nodes)),
        "user": ("a user name", re.fullmatch(r"\w[\w.@-]*", witness.user, re.ASCII)),
        "port": ("a port from 1 to 65535", 1 <= witness.port <= 65535),
        "interval": ("a time from 2 to 3600 seconds", 2 <= witness.interval <= 3600),
        "watchdog": ('"auto", "none" or a path below /dev', re.fullmatch(r"auto|none|/dev/[\w/-]+", witness.watchdog)),
        "watchdog_timeout": ("a time from 3 to 60 seconds", 3 <= witness.watchdog_timeout <= 60),
    }
    for key, (words, fits) in expected.items():
        if not fits:
            yield f"witness.{key}: {words} was expected, found {getattr(witness, key)!r}"
    if why := _why_witness_cannot_decide(config):
        yield f"witness: {why}"


def _why_witness_cannot_decide(config: Config) -> str:
    if config.filesystem:
        return (
            "it cannot be used with a [filesystem.NAME]. A node that has lost still holds locks of GFS2, so it has to "
            "be switched off. Use fence agents"
        )
    if not config.service:
        return "it needs a [service.NAME], because it decides which node serves"
    if len(config.node) > 2:
        return "a third node votes already. Remove that node, or the witness"
    if not config.supervise.on_nodes:
        return "it needs on_nodes = true in [supervise], because the nodes themselves ask it"
    unfrozen = (one.resource for one in config.service.values() if one.resource in config.resource)
    name = next((name for name in unfrozen if not config.needs_tickets(name)), "")
    return name and f'it needs protocol = "C" in [resource.{name}], without a quorum and without fencing = "dont-care"'
