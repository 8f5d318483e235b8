"""What cluster.toml wants of the domain, what a node sees of it, and the problems that follow."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from attrs import frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_edit, advise_repair, orchestrate_command


@frozen
class WantedMembership:
    """`realm` and `server` are in capitals."""

    realm: str
    server: str
    ids: str
    dns_name: str
    addresses: frozenset[str]


@frozen
class DomainOnNode:
    """The fields after `serves` are read only on a node that has the pair's identity."""

    node: str
    has_nss: bool
    workgroup: str
    """The domain's short name, as a controller says it; "" if none answers."""
    clock_offset_seconds: int = 0
    addresses: frozenset[str] = frozenset()
    """Those that DNS has for the pair."""
    serves: bool = False
    joined_as: tuple[str, str] = ("", "")
    """The realm and the server's name in the record of the join."""
    realm: str = ""
    """Of which Samba is a member now, also by the owner's smb.conf."""
    backend: str = ""
    ids: str = ""
    other_ids: str = ""
    distrust: str = ""
    """Why the domain does not accept the machine's password; "" if it does, or was not asked."""


def ranges_overlap(one: str, other: str) -> bool:
    """Both as FIRST-LAST. False if one is no range."""
    found = re.fullmatch(r"([0-9]+)-([0-9]+) ([0-9]+)-([0-9]+)", f"{one} {other}")
    return found is not None and int(found[1]) <= int(found[4]) and int(found[3]) <= int(found[2])


DOMAIN_UNREAD = ProblemKind("domain-unread", Severity.WARNING)
NO_CONTROLLER = ProblemKind("no-domain-controller", Severity.WARNING)
NO_NSS = ProblemKind("no-nss-winbind", Severity.WARNING)
CLOCK_DIFFERS = ProblemKind("domain-clock-differs", Severity.WARNING)
IDS_DIFFER = ProblemKind("domain-ids-differ", Severity.WARNING)
NOT_JOINED = ProblemKind("not-joined", Severity.WARNING)
NAME_DIFFERS = ProblemKind("domain-name-wrong", Severity.WARNING)

JOIN = orchestrate_command("domain", "join")
CLOCK_MARGIN_SECONDS = 240
"""Kerberos allows 300 by default."""


def obstacles_to_join(wanted: WantedMembership, nodes: Sequence[DomainOnNode]) -> Iterator[Problem]:
    """Each node is asked, because the standby needs the domain after a take-over."""
    for one in nodes:
        if not one.workgroup:
            advice = advise_repair(one.node, f"let {one.node} use the domain's DNS servers, and see that they run")
            what = f"it finds no controller of {wanted.realm.lower()}"
            yield Problem(NO_CONTROLLER, one.node, what, "`net ads workgroup` gets no answer", advice)
        if not one.has_nss:
            words = "install libnss-winbind, and add `winbind` to `passwd:` and `group:` in /etc/nsswitch.conf"
            what = "it cannot look up the domain's users"
            yield Problem(NO_NSS, one.node, what, "NSS does not ask winbind", advise_repair(one.node, words))
        if abs(one.clock_offset_seconds) > CLOCK_MARGIN_SECONDS:
            seen = f"it differs from the controller's by {abs(one.clock_offset_seconds)} s"
            advice = advise_repair(one.node, f"let {one.node} take its time from the domain's controllers", CHECK)
            yield Problem(CLOCK_DIFFERS, one.node, "its clock is too far off for Kerberos", seen, advice)
    for one in [one for one in nodes if one.serves][:1]:
        if remedy := _remedy_for_ids(wanted, one):
            what = "with the `ids` of [domain], files would get other owners"
            seen = f"Samba uses {one.ids or one.other_ids} ({one.backend or 'tdb'}) for {one.realm or 'other accounts'}"
            yield Problem(IDS_DIFFER, "domain", what, seen, advise_edit(remedy))


def _remedy_for_ids(wanted: WantedMembership, seen: DomainOnNode) -> str:
    if seen.realm == wanted.realm and seen.backend != "rid":
        return "remove [domain], keep the membership in your smb.conf, and name winbind in `units`"
    first = seen.ids.partition("-")[0]
    if seen.realm == wanted.realm and first != wanted.ids.partition("-")[0]:
        return f"let `ids` in [domain] begin at {first}"
    taken = (seen.other_ids, "" if seen.realm == wanted.realm else seen.ids)
    return next((f"write `ids` outside of {one} into [domain]" for one in taken if ranges_overlap(one, wanted.ids)), "")


def is_trusted(wanted: WantedMembership, seen: DomainOnNode) -> bool:
    """The machine's account works, so that no administrator's password is needed."""
    return seen.realm == wanted.realm and not seen.distrust


def is_joined(wanted: WantedMembership, seen: DomainOnNode) -> bool:
    """Samba runs with what cluster.toml says, and the domain accepts it."""
    return is_trusted(wanted, seen) and seen.joined_as == (wanted.realm, wanted.server) and seen.ids == wanted.ids


def membership_problems(wanted: WantedMembership, seen: DomainOnNode) -> Iterator[Problem]:
    """What a join mends. `seen`: by a node that serves."""
    if not is_joined(wanted, seen):
        what = f"{wanted.server} is not the member of {wanted.realm.lower()} that cluster.toml describes"
        realm, server = seen.joined_as
        before = f"it has joined {realm} as {server}, with the ids {seen.ids}" if realm else "it has never joined"
        yield Problem(NOT_JOINED, "domain", what, seen.distrust or before, Advice("to join", JOIN))
    elif seen.workgroup and seen.addresses != wanted.addresses:
        what = f"{wanted.dns_name} does not lead to {', '.join(sorted(wanted.addresses))} alone"
        found = f"DNS has {', '.join(sorted(seen.addresses)) or 'no address'}"
        yield Problem(NAME_DIFFERS, "domain", what, found, Advice("to register the name again", JOIN))
