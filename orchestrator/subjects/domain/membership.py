"""The join, and the findings of `check`."""

from __future__ import annotations

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.subjects.domain.node_calls import DomainNodes, last_line
from orchestrator.subjects.domain.section import OTHER_IDS
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.problem import Problem
from states.model.remedy import UP, Advice
from states.model.state_enums import Layer
from states.subjects.domain.facts import (
    JOIN,
    NOT_JOINED,
    DomainOnNode,
    is_joined,
    membership_problems,
    obstacles_to_join,
)

ACCOUNT_EXISTS = "computer-account-exists"


@frozen
class JoinRequest:
    """`reuses`: an account that has the server's name may be taken. `unit`: the OU of a new one."""

    user: str
    password: str = field(repr=False)
    reuses: bool = False
    unit: str = ""


def serving_by_node(config: Config, facts: ClusterFacts) -> dict[str, bool]:
    """For `DomainNodes`. Samba's settings have to be those of cluster.toml, because they name the server."""
    service = config.samba_service
    layers = ("settings", f"mount {service}", f"domain {service}") if service else ("files", "ctdb", "domain")
    nodes = (node for node in map(facts.node, config.storage_nodes) if node.reachable)
    return {node.name: all(node.layer(name).state is Layer.UP for name in layers) for node in nodes}


async def domain_findings(nodes: DomainNodes) -> list[Problem]:
    """Nothing without [domain]."""
    if not nodes.config.domain.realm:
        return []
    seen, found = await nodes.look()
    found += obstacles_to_join(nodes.wanted, seen)
    found += (problem for one in seen if one.serves for problem in membership_problems(nodes.wanted, one))
    return list(dict.fromkeys(found))


async def find_joining_node(nodes: DomainNodes) -> DomainOnNode:
    """Raises RefusedError if the domain's users could not be served by every node."""
    what = f"join {nodes.config.domain.realm}"
    away = [name for name in nodes.config.storage_nodes if name not in nodes.serving]
    if away or not any(nodes.serving.values()):
        why = f"{away[0]} does not answer" if away else "the pair does not run with this cluster.toml yet"
        raise RefusedError(Refused(NOT_JOINED.code, what, why, Advice("to bring the whole pair up", UP)))
    seen, unread = await nodes.look()
    for one in (*unread, *obstacles_to_join(nodes.wanted, seen)):
        raise RefusedError(Refused(one.code, what, f"{one.where}: {one.what} ({one.evidence})", one.advice))
    return next(one for one in seen if one.serves)


async def join_domain(nodes: DomainNodes, seen: DomainOnNode, request: JoinRequest | None) -> list[str]:
    """Join, and register the name. `request`: None if the machine's account works already. Returns warnings.
    Raises RefusedError, StepFailedError."""
    wanted = nodes.wanted
    member = "use_member_settings", seen.workgroup, wanted.ids, seen.other_ids or OTHER_IDS
    if request is not None:
        await _make_account(nodes, seen, member, request)
    addresses = sorted(wanted.addresses)
    said = await nodes.call(seen.node, member, ("record_membership",), ("register_name", *addresses))
    for node in () if is_joined(wanted, seen) else nodes.serving:
        await nodes.call(node, ("outdate_domain_layer",))
    if said.get("unregistered") is None or seen.addresses == wanted.addresses:
        return []
    why = last_line(said.get("unregistered"))
    return [f"DNS did not take the name ({why}). Let {wanted.dns_name} lead to {', '.join(addresses)} yourself"]


async def _make_account(nodes: DomainNodes, seen: DomainOnNode, member: tuple[str, ...], request: JoinRequest) -> None:
    wanted = nodes.wanted
    reuses = request.reuses or seen.joined_as == (wanted.realm, wanted.server)
    place = (f"createcomputer={request.unit}",) if request.unit else ()
    join = "join_domain", request.user, "yes" if reuses else "no", *place
    try:
        said = await nodes.call(seen.node, member, join, password=request.password)
    except StepFailedError as error:
        of_unit = f"\n        Also check that the domain has the OU {request.unit}" if request.unit else ""
        raise StepFailedError(
            f"{wanted.server} could not join {wanted.realm.lower()}\n  seen: {error}\n"
            f"  next: check the password of {request.user}, and that this user may add computers{of_unit}"
        ) from error
    if (account := said.get("taken")) is not None:
        cost = "Another server that uses this account would lose the domain. To avoid that, change `name` in [samba]"
        advice = Advice("to take the account", (*JOIN, "--user", request.user, "--reuse-account"), cost=cost)
        raise RefusedError(Refused(ACCOUNT_EXISTS, f"join as {wanted.server}", f"the domain has {account}", advice))
