"""Safety rules about settings: those that run, and those in files."""

from __future__ import annotations

from states.handshake import HandshakeVerdict
from states.model.connection_settings import auto_discard_warning, differing_settings, discarding_policies
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.goal import Goal, Refused, Step, WantedResource
from states.model.quorum import tie_breaker_is_primary
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, advise_decision, orchestrate_command
from states.model.resource_on_node import DefinitionFact
from states.model.state_enums import Role
from states.model.step_effects import expected_net_settings
from states.model.step_kinds import Action
from states.model.write_guards import nodes_lacking_quorum_or_fencing
from states.rules.kept_parts import refuse_loss_without_consent
from states.rules.node_reachability import refuse_wrong_drbd_device
from states.rules.rule_context_and_violation import Check, RuleContext, SafetyRule
from states.subjects.splitbrain.rules import DiscardContext, is_connect_covered_by_consent

UNUSABLE_DEFINITION_RULES = ("cannot-describe", "same-device")
"""Rules about a definition with which nothing may be done at all: not even the way down is known to be harmless."""
RULES_FIXED_BY_CONFIG_WRITE = frozenset({"same-settings", "no-auto-discard"})
"""Rules that a definition can satisfy: once it is written, the connection that is there runs it."""


NO_SPLIT = frozenset(
    {HandshakeVerdict.IN_SYNC, HandshakeVerdict.BOTH_NEW, HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC}
)
"""Meetings in which no policy has a say. An owner's own policy matters only in the others."""


def _make_resource_definition_rule(name: str) -> Check:
    def refuse_unusable_definition(asked: RuleContext) -> tuple[str, str | Advice] | None:
        found = _first_refused_definition(asked.facts, asked.wanted, name)
        return None if found is None else (found.seen, _edit_config_advice(found.remedy))

    return refuse_unusable_definition


def _first_refused_definition(facts: ClusterFacts, wanted: WantedResource, *rules: str) -> DefinitionFact | None:
    """The first node's definition that one of these rules refuses."""
    for name in wanted.nodes:
        defined = facts.node(name).side(wanted.name).defined
        if defined is not None and defined.rule in rules:
            return defined
    return None


def find_unusable_definition(facts: ClusterFacts, wanted: WantedResource) -> DefinitionFact | None:
    """The first node's definition with which nothing may be done."""
    return _first_refused_definition(facts, wanted, *UNUSABLE_DEFINITION_RULES)


def is_only_watched(facts: ClusterFacts, wanted: WantedResource) -> bool:
    """Others have defined more than two copies, in a way that `orchestrate` does not change."""
    several = wanted.is_link or bool(wanted.nodes_if_more_than_two)
    return several and wanted.as_found and _first_refused_definition(facts, wanted, "cannot-describe") is not None


def refuse_unsupported_definition(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> Refused | None:
    """Refuse a resource whose definition on the nodes cannot be written in cluster.toml, before anything is changed."""
    found = find_unusable_definition(facts, wanted)
    if found is None:
        return refuse_wrong_drbd_device(goal, facts, wanted)
    return Refused(found.rule, f"{goal.direction.value} {wanted.name}", found.seen, _edit_config_advice(found.remedy))


def _edit_config_advice(words: str) -> Advice:
    return Advice(first=ManualTask(ManualTaskKind.EDIT_CONFIG, words))


def _refuse_replacing_definition(asked: RuleContext) -> tuple[str, Advice] | None:
    """A file that would take the place of somebody's definition, or break drbdadm for all resources."""
    found = asked.own_side.defined
    if asked.step.layer != "config" or found is None or found.rule != "keep-definition":
        return None
    return found.seen, _edit_config_advice(found.remedy)


def _refuse_auto_discard_policy(asked: RuleContext) -> tuple[str, Advice] | None:
    side, name = asked.own_side, asked.wanted.name
    due = expected_net_settings(side, asked.wanted)
    seen = auto_discard_warning(due, side.running, accepted=asked.wanted.accept_auto_discard)
    if seen is None or (asked.wanted.as_found and _is_after_sb_policy_irrelevant(asked)):
        return None
    keep = f"to keep the policy instead, write accept_auto_discard = true in [resource.{name}] of cluster.toml"
    policies = sorted(policy for policy, _ in discarding_policies(due))
    if not policies:
        return seen, _reload_settings_advice(asked, asked.step.node, f"or, {keep}")
    keys = ", ".join(f'{policy.replace("-", "_")} = "disconnect"' for policy in policies)
    write = ManualTask(ManualTaskKind.EDIT_CONFIG, f"write {keys} in [resource.{name}] of cluster.toml; or, {keep}")
    return seen, Advice(command=UP, first=write)


def _is_after_sb_policy_irrelevant(asked: RuleContext) -> bool:
    """True if an after-split-brain policy decides nothing when this step is taken. A disk that is attached while the
    sides are connected is compared as in a handshake."""
    attaches = asked.step.kind is Action.ATTACH and asked.own_side.trying
    connects = asked.step.kind is Action.CONNECT and not asked.resource_pair.is_connected
    return (
        not (attaches or connects)
        or asked.resource_pair.predicted_handshake.verdict in NO_SPLIT
        or is_connect_covered_by_consent(DiscardContext.of(asked))
    )


def _reload_settings_advice(asked: RuleContext, node: str, otherwise: str) -> Advice:
    """How a kernel comes to run what its file says. `otherwise`: the other way, in words."""
    side = asked.facts.node(node).side(asked.wanted.name)
    served = side.role is side.peer_role is Role.PRIMARY  # then the kernel refuses some changes
    if side.connected and side.attached and not served:  # else it would connect, or attach, as well
        return Advice(f"to load the settings of its file ({otherwise})", ("drbdadm", "adjust", asked.wanted.name), node)
    return Advice(
        f"to stop DRBD, so that `orchestrate up` can start it with the settings of its file ({otherwise})",
        orchestrate_command("down"),
        cost="The data cannot be used in between",
    )


def _refuse_writing_discard_policy(asked: RuleContext) -> tuple[str, Advice] | None:
    """What is written counts: a file that is to replace such a policy has to be let through."""
    seen = (
        auto_discard_warning(asked.wanted.net, accepted=asked.wanted.accept_auto_discard)
        if asked.step.layer == "config"
        else None
    )
    name = asked.wanted.name
    return (
        None
        if seen is None
        else (
            seen,
            _edit_config_advice(
                'set the policy to "disconnect" in cluster.toml, or write accept_auto_discard = true in '
                f"[resource.{name}]"
            ),
        )
    )


def _refuse_differing_settings(asked: RuleContext) -> tuple[str, Advice] | None:
    if asked.step.kind is Action.ATTACH and not asked.own_side.trying:
        return None
    for node in asked.wanted.nodes:
        side = asked.facts.node(node).side(asked.wanted.name)
        for name, here, there in differing_settings(expected_net_settings(side, asked.wanted), side.running):
            return (
                f"DRBD on {node} runs with {name} {there or 'none'}, but cluster.toml says {here or 'none'}",
                _reload_settings_advice(asked, node, "or change cluster.toml to what DRBD runs with"),
            )
    return None


APPLY_CONFIG_ADVICE = "to keep what the node has, change cluster.toml; to replace it: orchestrate up --apply-config"


def _refuse_config_drift(asked: RuleContext) -> tuple[str, Advice] | None:
    goal, defined = asked.goal, asked.own_side.defined if asked.step.layer == "config" else None
    is_up = not (goal.unasked or goal.consents or asked.wanted.to)
    if goal.apply_config:
        return None
    if is_up and defined is not None and defined.changes:
        return refuse_loss_without_consent(goal, defined.changes)
    fact = asked.facts.node(asked.step.node).layer_for_resource(asked.step.layer, asked.step.resource)
    remedy = defined.remedy if defined is not None else ""
    return f"{fact.detail}", Advice(first=ManualTask(ManualTaskKind.DECIDE, remedy or APPLY_CONFIG_ADVICE))


def is_fixed_by_config_write(
    refused: Refused, moves: tuple[Step, ...], facts: ClusterFacts, wanted: WantedResource
) -> bool:
    """True if the refusal is about old settings, and one of the steps that may be sent writes the new ones."""
    dues = [expected_net_settings(facts.node(name).side(wanted.name), wanted) for name in wanted.nodes]
    stays = any(auto_discard_warning(due, accepted=wanted.accept_auto_discard) for due in dues)
    return refused.rule in RULES_FIXED_BY_CONFIG_WRITE and not stays and any(step.layer == "config" for step in moves)


DRBD9_MAX_SECRET_BYTES = 63
"""Bytes. 8.4 takes 64."""


def _refuse_too_long_secret(asked: RuleContext) -> tuple[str, Advice] | None:
    """drbdadm 9 refuses the whole file for a longer one, and with it every resource of the node."""
    length = len(asked.wanted.net_setting("shared-secret").encode())
    if (
        asked.step.layer != "config"
        or asked.facts.node(asked.step.node).generation is not DrbdGeneration.V9
        or length <= DRBD9_MAX_SECRET_BYTES
    ):
        return None
    return f"shared_secret has {length} bytes, and DRBD 9 allows {DRBD9_MAX_SECRET_BYTES}", _edit_config_advice(
        "write a shorter shared_secret in cluster.toml"
    )


def _refuse_quorum_on_drbd8(asked: RuleContext) -> tuple[str, Advice] | None:
    """DRBD 8 knows neither a third node nor a quorum."""
    node, wanted = asked.facts.node(asked.step.node), asked.wanted
    starts_other_layer = asked.step.kind is Action.START_LAYER and asked.step.layer != "config"
    concerned = (wanted.on_no_quorum or wanted.is_link) and not starts_other_layer
    if not concerned or node.generation not in (DrbdGeneration.V83, DrbdGeneration.V84):
        return None
    if wanted.is_link:
        return (
            f"{node.name} has DRBD {node.version}, and only DRBD 9 keeps three copies",
            advise_decision("install DRBD 9 on all nodes, or write storage = false for one node in cluster.toml"),
        )
    third = f'write quorum = "off" in [resource.{wanted.name}]'
    if wanted.tie_breaker:
        third = f"remove [node.{wanted.tie_breaker}] from cluster.toml"
    return (
        f"{node.name} has DRBD {node.version}, and only DRBD 9 has a quorum",
        advise_decision(f"install DRBD 9 on all nodes, or {third}"),
    )


def _refuse_if_quorum_or_fencing_off(asked: RuleContext) -> tuple[str, Advice] | None:
    """A take-over is safe only if every node runs with its quorum and fencing. A node that is known to be off writes
    nothing."""
    if asked.peer_side.node in asked.goal.skipped_off_nodes(asked.facts):
        return None
    for node, words in nodes_lacking_quorum_or_fencing(asked.facts, asked.wanted):
        if asked.facts.node(node).reachable:
            return f"DRBD on {node} runs with {words}", Advice("to put the setting into force again", UP)
        return f"DRBD on {node} was last seen with {words}, so it may still be writing", Advice(
            "when it has no power",
            orchestrate_command("fence-ack", node),
            cost=f"Writes that {node} has confirmed since it was cut off stay only on its disk",
            first=ManualTask(ManualTaskKind.SWITCH_OFF, f"make {node} reachable, or switch it off", node),
        )
    return None


def _refuse_primary_tie_breaker(asked: RuleContext) -> tuple[str, Advice] | None:
    """With auto-promote, a mount of the device makes even a node without a disk Primary."""
    third, name = asked.wanted.tie_breaker, asked.wanted.name
    if not third or not tie_breaker_is_primary(asked.facts, asked.wanted):
        return None
    task = ManualTask(ManualTaskKind.REPAIR_NODE, f"on {third}, unmount {name} and end what uses it", third)
    return f"the tie-breaker {third} is Primary, and uses the data over the network", Advice(
        command=("drbdadm", "secondary", name), machine=third, first=task
    )


RULES: tuple[SafetyRule, ...] = (
    *(SafetyRule(name, _make_resource_definition_rule(name)) for name in UNUSABLE_DEFINITION_RULES),
    SafetyRule("keep-definition", _refuse_replacing_definition),
    SafetyRule("same-settings", _refuse_differing_settings),
    SafetyRule("no-auto-discard", _refuse_auto_discard_policy),
    SafetyRule("no-discarding-config", _refuse_writing_discard_policy),
    SafetyRule("guards-in-force", _refuse_if_quorum_or_fencing_off),
    SafetyRule("tie-breaker-is-primary", _refuse_primary_tie_breaker),
    SafetyRule("config-drift", _refuse_config_drift),
    SafetyRule("secret-fits", _refuse_too_long_secret),
    SafetyRule("quorum-unsupported", _refuse_quorum_on_drbd8),
)
