"""What keeps the domain's users out, now or after a take-over."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_edit, advise_repair, orchestrate_command
from states.subjects.domain.facts import DomainOnNode, WantedMembership, ranges_overlap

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
