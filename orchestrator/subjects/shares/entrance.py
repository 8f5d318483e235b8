"""Reads the output of `entrance.sh`, and makes problems of what keeps clients from all shares of a node."""

from __future__ import annotations

import re
from collections.abc import Iterator
from ipaddress import ip_address, ip_interface

from orchestrator.config import Config
from orchestrator.subjects.samba.share_lines import has_guest_option
from orchestrator.text.output_sections import OutputSections
from states.health.unserved import unreached_share_problem, usual_clients_refused_problem
from states.model.problem import Problem
from states.model.remedy import CHECK, advise_repair
from states.subjects.shares.entrance import (
    Entrance,
    Interface,
    Refusal,
    advise_admitting,
    refusal_at_service,
    refusal_of_everybody,
    refusal_under_ctdb,
)

LISTENER = re.compile(r"\s\[?([0-9a-f.:]+)\]?(?:%\S+)?:445\s")
NODE_ADDRESS = re.compile(r"^\d+: ([^\s@]+)\S*\s+inet6? (\S+)", re.MULTILINE)


def parse_entrance(node: str, sections: OutputSections) -> Entrance:
    """A node that has printed nothing has no obstacle."""
    settings = dict(line.partition(" = ")[::2] for line in (sections.get("entrance") or "").splitlines())
    bound = tuple(map(ip_address, LISTENER.findall(sections.get("bound") or "")))
    devices = {ip_interface(one): name for name, one in NODE_ADDRESS.findall(sections.get("addresses") or "")}
    return Entrance(node, settings, bound, devices)


def entrance_problems(config: Config, entrance: Entrance, *, serves: bool) -> Iterator[Problem]:
    """Yield a problem for each share that clients do not reach, or a note if only unusual or routed clients can."""
    addresses, lists = _addresses_of(config), entrance.host_lists
    at_address = _refusal_at_addresses(config, entrance, serves=serves)
    for name, share in config.share.items():
        has_guests = bool(share.guests) or has_guest_option(share)
        if found := refusal_of_everybody(entrance, serves=serves, has_guests=has_guests) or at_address:
            yield unreached_share_problem(name, entrance.node, found.evidence, found.advice, is_now=found.is_now)
    networks = [one.network for one in addresses if one.network.num_addresses > 2]
    node = entrance.node
    if unusual := entrance.unusual_options:
        advice = advise_repair(node, f"on {node}, remove that from smb.conf, and restart smbd if it runs", CHECK)
        yield usual_clients_refused_problem(node, "with SMB 2 or 3 at port 445", entrance.quote(*unusual), advice)
    elif networks and not lists.admit_some_of(*networks):
        seen = entrance.quote("hosts allow", "hosts deny")
        yield usual_clients_refused_problem(node, f"from {networks[0]}", seen, advise_admitting(node))


def _addresses_of(config: Config) -> list[Interface]:
    written = [config.service[config.samba_service].address] if config.samba_service else config.samba.addresses
    return [ip_interface(one) for one in written if one]


def _refusal_at_addresses(config: Config, entrance: Entrance, *, serves: bool) -> Refusal | None:
    if not (addresses := _addresses_of(config)):
        return None
    if config.samba_service:
        return refusal_at_service(entrance, addresses[0], config.service[config.samba_service].interface, serves=serves)
    return refusal_under_ctdb(entrance, addresses)
