"""Finds mistakes in [domain]."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import Config
from orchestrator.subjects.domain.section import OTHER_IDS, DomainSection
from states.model.distributions import all_unit_names
from states.subjects.domain.facts import ranges_overlap

DNS_LABEL = r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?"
TAKEN_IDS = {
    "0-1999": "the nodes' own accounts",
    "60000-99999": "the pair's own accounts",
    OTHER_IDS: "built-in groups",
}
FEWEST_IDS = 2000
"""The RIDs of ordinary users begin above 1000."""


def mistakes(config: Config) -> Iterator[str]:
    """Yield the mistakes in [domain], each as `key: what was expected`."""
    section = config.domain
    if section == DomainSection():
        return
    if not re.fullmatch(rf"({DNS_LABEL}\.)+{DNS_LABEL}", section.realm) or section.realm.split(".")[-1].isdecimal():
        yield f"domain.realm: the domain's DNS name was expected, such as ad.example.com, found {section.realm!r}"
    elif not config.share or not config.server_name:
        yield "domain.realm: a domain needs a [share.NAME]. With GFS2 it also needs ctdb and a `name` in [samba]"
    elif not re.fullmatch(DNS_LABEL, config.server_name):
        yield f"domain.realm: {config.server_name} cannot be a name in DNS. Write another `name` into [samba]"
    elif not config.samba_addresses:
        key = f"`address` in [service.{config.samba_service}]" if config.samba_service else "`addresses` in [samba]"
        yield f"domain.realm: the server's name in the domain needs an address that moves. Write {key}"
    elif config.samba_service and _starts_winbind_first(config.service[config.samba_service].units):
        yield "domain.realm: remove winbind from `units`. Before smbd, it can make a take-over wait for a controller"
    ids = re.fullmatch(r"([1-9][0-9]{0,9})-([1-9][0-9]{0,9})", section.ids)
    if ids is None or not int(ids[1]) + FEWEST_IDS <= int(ids[2]) < 2**31:
        yield f'domain.ids: "FIRST-LAST" was expected, {FEWEST_IDS} or more apart and below 2^31, found {section.ids!r}'
    elif taken := [f"{one} is for {use}" for one, use in TAKEN_IDS.items() if ranges_overlap(one, section.ids)]:
        yield f"domain.ids: free numbers were expected, but {', and '.join(taken)}"


def _starts_winbind_first(units: list[str]) -> bool:
    names = (unit.removesuffix(".service") for unit in units)
    return next((name for name in names if name in all_unit_names("samba", "winbind")), "") == "winbind"
