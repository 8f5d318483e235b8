"""Safety rules about settings: those that run, and those in files."""

from __future__ import annotations

from states.facts import ClusterFacts, Definition, Generation
from states.goal import Do, Goal, Refused, Step, Wanted
from states.handshake import Verdict
from states.machines.quorum import tie_breaker_is_primary
from states.remedy import UP, Advice, ByHand, Task, ours
from states.rules.asked import Asked, Check, Rule, rule
from states.rules.reach import wrong_device
from states.rules.recovery import covered
from states.running import unguarded
from states.settings import auto_discard, differing, discarding_policies
from states.vocabulary import Role

UNFIT = ("cannot-describe", "same-device")
"""Rules about a definition with which nothing may be done at all: not even the way down is known to be harmless."""
BY_FILES = frozenset({"same-settings", "no-auto-discard"})
"""Rules that a definition can satisfy: once it is written, the connection that is there runs it."""


NO_SPLIT = frozenset({Verdict.IN_SYNC, Verdict.BOTH_NEW, Verdict.BITMAP_SYNC, Verdict.FULL_SYNC})
"""Meetings in which no policy has a say. An owner's own policy matters only in the others."""


def _unfit(name: str) -> Check:
    def check(asked: Asked) -> tuple[str, str | Advice] | None:
        found = _first(asked.facts, asked.wanted, name)
        return None if found is None else (found.seen, _edit(found.remedy))
    return check


def _first(facts: ClusterFacts, wanted: Wanted, *rules: str) -> Definition | None:
    """The first node's definition that one of these rules refuses."""
    found = (facts.node(name).side(wanted.name).defined for name in wanted.nodes)
    return next((one for one in found if one is not None and one.rule in rules), None)


def unfit(facts: ClusterFacts, wanted: Wanted) -> Definition | None:
    """The first node's definition with which nothing may be done."""
    return _first(facts, wanted, *UNFIT)


def undescribed(goal: Goal, facts: ClusterFacts, wanted: Wanted) -> Refused | None:
    """Refuse a resource whose definition on the nodes cannot be written in cluster.toml, before anything is changed."""
    found = unfit(facts, wanted)
    if found is None:
        return wrong_device(goal, facts, wanted)
    return Refused(found.rule, f"{goal.direction.value} {wanted.name}", found.seen, _edit(found.remedy))


def _edit(words: str) -> Advice:
    return Advice(first=Task(ByHand.EDIT_CONFIG, words))


def _keep_definition(asked: Asked) -> tuple[str, Advice] | None:
    """A file that would take the place of somebody's definition, or break drbdadm for all resources."""
    found = asked.side.defined
    if asked.step.layer != "config" or found is None or found.rule != "keep-definition":
        return None
    return found.seen, _edit(found.remedy)


def _no_auto_discard(asked: Asked) -> tuple[str, Advice] | None:
    side, name = asked.side, asked.wanted.name
    due = side.due or asked.wanted.net
    seen = auto_discard(due, side.running, accepted=asked.wanted.accept_auto_discard)
    if seen is None or (asked.wanted.as_found and _has_no_say(asked)):
        return None
    keep = f"to keep the policy instead, write accept_auto_discard = true in [resource.{name}] of cluster.toml"
    policies = sorted(policy for policy, _ in discarding_policies(due))
    if not policies:
        return seen, _adjust(asked, asked.step.node, f"or, {keep}")
    keys = ", ".join(f'{policy.replace("-", "_")} = "disconnect"' for policy in policies)
    write = Task(ByHand.EDIT_CONFIG, f"write {keys} in [resource.{name}] of cluster.toml; or, {keep}")
    return seen, Advice(command=ours("up", "--apply-config"), first=write)


def _has_no_say(asked: Asked) -> bool:
    """True if an after-split-brain policy decides nothing when this step is taken. A disk that is attached while the
    sides are connected is compared as in a handshake."""
    attaches = asked.step.do is Do.ATTACH and asked.side.trying
    connects = asked.step.do is Do.CONNECT and not asked.pair.met
    return not (attaches or connects) or asked.pair.prediction.verdict in NO_SPLIT or covered(asked.loss)


def _adjust(asked: Asked, node: str, otherwise: str) -> Advice:
    """How a kernel comes to run what its file says. `otherwise`: the other way, in words."""
    side = asked.facts.node(node).side(asked.wanted.name)
    served = side.role is side.peer_role is Role.PRIMARY  # then the kernel refuses some changes
    if side.connected and side.attached and not served:  # else it would connect, or attach, as well
        return Advice(f"to load the settings of its file ({otherwise})", ("drbdadm", "adjust", asked.wanted.name), node)
    return Advice(f"to stop DRBD, so that `orchestrate up` can start it with the settings of its file ({otherwise})", ours("down"),
                  cost="The data cannot be used in between")


def _no_discarding_config(asked: Asked) -> tuple[str, Advice] | None:
    """What is written counts: a file that is to replace such a policy has to be let through."""
    seen = auto_discard(asked.wanted.net, accepted=asked.wanted.accept_auto_discard) if asked.step.layer == "config" else None
    name = asked.wanted.name
    return None if seen is None else (
        seen, _edit(f'set the policy to "disconnect" in cluster.toml, or write accept_auto_discard = true in [resource.{name}]'))


def _same_settings(asked: Asked) -> tuple[str, Advice] | None:
    if asked.step.do is Do.ATTACH and not asked.side.trying:
        return None
    for node in asked.wanted.nodes:
        side = asked.facts.node(node).side(asked.wanted.name)
        for name, here, there in differing(side.due or asked.wanted.net, side.running):
            return (
                f"DRBD on {node} runs with {name} {there or 'none'}, but cluster.toml says {here or 'none'}",
                _adjust(asked, node, "or change cluster.toml to what DRBD runs with"),
            )
    return None


APPLY = "to keep what the node has, change cluster.toml; to replace it: orchestrate up --apply-config"


def _config_drift(asked: Asked) -> tuple[str, Advice] | None:
    if asked.goal.apply_config:
        return None
    fact = asked.facts.node(asked.step.node).layer_for(asked.step.layer, asked.step.resource)
    defined = asked.side.defined if asked.step.layer == "config" else None
    remedy = defined.remedy if defined is not None else ""
    return f"{fact.detail}", Advice(first=Task(ByHand.DECIDE, remedy or APPLY))


def mended(refused: Refused, moves: tuple[Step, ...], facts: ClusterFacts, wanted: Wanted) -> bool:
    """True if the refusal is about old settings, and one of the steps that may be sent writes the new ones."""
    dues = [facts.node(name).side(wanted.name).due or wanted.net for name in wanted.nodes]
    stays = any(auto_discard(due, accepted=wanted.accept_auto_discard) for due in dues)
    return refused.rule in BY_FILES and not stays and any(step.layer == "config" for step in moves)


MOST_SECRET_9 = 63
"""Bytes. 8.4 takes 64."""


def _secret_fits(asked: Asked) -> tuple[str, Advice] | None:
    """drbdadm 9 refuses the whole file for a longer one, and with it every resource of the node."""
    length = len(asked.wanted.setting("shared-secret").encode())
    if asked.step.layer != "config" or asked.facts.node(asked.step.node).generation is not Generation.V9 or length <= MOST_SECRET_9:
        return None
    return f"shared_secret has {length} bytes, and DRBD 9 allows {MOST_SECRET_9}", _edit("write a shorter shared_secret in cluster.toml")


def _quorum_needs_9(asked: Asked) -> tuple[str, str] | None:
    """DRBD 8 knows neither a third node nor a quorum."""
    node, wanted = asked.facts.node(asked.step.node), asked.wanted
    concerned = (wanted.on_no_quorum or wanted.is_link) and (asked.step.layer == "config" or asked.step.do is Do.TIE)
    if not concerned or node.generation not in (Generation.V83, Generation.V84):
        return None
    if wanted.is_link:
        return (f"{node.name} has DRBD {node.version}, and only DRBD 9 keeps three copies",
                "install DRBD 9 on all nodes, or write storage = false for one node in cluster.toml")
    third = f'write quorum = "off" in [resource.{wanted.name}]'
    if wanted.tie_breaker:
        third = f"remove [node.{wanted.tie_breaker}] from cluster.toml"
    return f"{node.name} has DRBD {node.version}, and only DRBD 9 has a quorum", f"install DRBD 9 on all nodes, or {third}"


def _guards_in_force(asked: Asked) -> tuple[str, Advice] | None:
    """A take-over is safe only if every node runs with its quorum and fencing. A node that is known to be off writes nothing."""
    if asked.peer.node in asked.goal.gone(asked.facts):
        return None
    for node, words in unguarded(asked.facts, asked.wanted):
        if asked.facts.node(node).reachable:
            return f"DRBD on {node} runs with {words}", Advice("to put the setting into force again", UP)
        return f"DRBD on {node} was last seen with {words}, so it may still be writing", Advice(
            "when it has no power", ours("fence-ack", node),
            cost=f"Writes that {node} has confirmed since it was cut off stay only on its disk",
            first=Task(ByHand.SWITCH_OFF, f"make {node} reachable, or switch it off", node))
    return None


def _third_is_secondary(asked: Asked) -> tuple[str, Advice] | None:
    """With auto-promote, a mount of the device makes even a node without a disk Primary."""
    third, name = asked.wanted.tie_breaker, asked.wanted.name
    if not third or not tie_breaker_is_primary(asked.facts, asked.wanted):
        return None
    task = Task(ByHand.REPAIR_NODE, f"on {third}, unmount {name} and end what uses it", third)
    return f"the tie-breaker {third} is Primary, and uses the data over the network", Advice(
        command=("drbdadm", "secondary", name), machine=third, first=task)


RULES: tuple[Rule, ...] = (
    *(rule(name, _unfit(name), *Do) for name in UNFIT),
    rule("keep-definition", _keep_definition, Do.START_LAYER),
    rule("same-settings", _same_settings, Do.CONNECT, Do.ATTACH, Do.PROMOTE),
    rule("no-auto-discard", _no_auto_discard, Do.CONNECT, Do.ATTACH, Do.PROMOTE),
    rule("no-discarding-config", _no_discarding_config, Do.START_LAYER),
    rule("guards-in-force", _guards_in_force, Do.PROMOTE_ALONE, Do.FENCE_PEER),
    rule("tie-breaker-is-primary", _third_is_secondary, Do.PROMOTE, Do.PROMOTE_ALONE, Do.FENCE_PEER),
    rule("config-drift", _config_drift),
    rule("secret-fits", _secret_fits, Do.START_LAYER),
    rule("quorum-unsupported", _quorum_needs_9, Do.START_LAYER, Do.TIE),
)
