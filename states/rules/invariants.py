"""Rules that always hold: named predicates over facts and one step. A rule answers with what was seen, or with None.

They are asked three times: when a step is decided, right before it is sent, and by the search that tries to break them.
No rule trusts that another one was asked.
"""

from __future__ import annotations

from functools import cache

from states.machines import degraded
from states.machines.layer_state import describe_layer_using_resource
from states.model.copy_age import (
    has_outdated_peer_in_sight,
    has_served_alone,
    is_older_generation,
    is_outdated_or_inconsistent,
    is_same_or_newer_generation,
    may_take_over_by_ticket,
)
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import SERVED_ALONE, MetadataFlag, same_generation
from states.model.goal import Goal, RunLedger, Step, WantedResource
from states.model.layer_names import describe_layer, plain_name
from states.model.per_volume_facts import facts_per_volume, volume_numbers
from states.model.profiles import layer_spec_by_name
from states.model.quorum import has_quorum_without_peer
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    orchestrate_command,
    task_then_retry_advice,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import ConnectionState, Direction, DiskState, Layer, MetadataState, Role
from states.model.state_table import Row
from states.model.step_kinds import Action
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair
from states.rules import config_safety_rules as config_rules
from states.rules import disk_safety_rules as disk_rules
from states.rules import jobs, kept_parts, stale_copy
from states.rules.fence_running_node import may_fence_running_peer
from states.rules.node_reachability import advice_for_unreachable_node
from states.rules.other_cluster_managers import refuse_step_under_other_manager
from states.rules.rule_context_and_violation import RuleContext, RuleViolation, SafetyRule, first_violation
from states.rules.stale_copy import old_copy
from states.rules.supervisor_limits import refuse_unattended_step
from states.subjects.fencing.agents import AGENTS
from states.subjects.fencing.steps import FENCE_PEER
from states.subjects.fencing.tickets import RULES as TICKET_RULES
from states.subjects.growth import rules as size_rules
from states.subjects.growth.steps import ADD_METADATA, MAKE_ROOM
from states.subjects.splitbrain import rules as losses
from states.subjects.splitbrain.steps import DISCARDS, RECORD_CONSENT, SAVE
from states.subjects.upgrade import rules as upgrade_rules
from states.subjects.verify.rules import why_verify_cannot_run
from states.subjects.witness import rules as witness_rules

UNTIL_EQUAL = Advice(
    "if nothing is being copied",
    UP,
    first=ManualTask(ManualTaskKind.WAIT, "wait until both nodes are connected and UpToDate"),
)
Found = tuple[str, str | Advice] | None
DIVERGED = Advice(
    command=orchestrate_command("explain", "diverged"),
    first=ManualTask(ManualTaskKind.DECIDE, "decide which changes to keep"),
)
LOOK_AGAIN = Advice("look again", STATUS)
LOST_FOR_GOOD = "If that data is lost for good: orchestrate explain 'The newer data is lost for good'"


def _refuse_if_lower_layer_not_up(asked: RuleContext) -> Found:
    node = asked.facts.node(asked.step.node)
    for name in layer_spec_by_name(asked.step.layer).needs:
        if node.layer(name).state is not Layer.UP:
            return (
                describe_layer(name, node.layer(name).state, node.name),
                f"{plain_name(name)} is needed first; to see its state: orchestrate status",
            )
    return None


def _refuse_promote_of_stale_disk(asked: RuleContext) -> Found:
    side, peer = asked.own_side, asked.peer_side
    if old := old_copy(asked.facts, side.node, asked.wanted.name):
        return old
    if asked.resource_pair.has_one_diskless_side and asked.wanted.to:
        # both use the disk that is left
        left, lost = (side, peer) if side.disk is DiskState.UP_TO_DATE else (peer, side)
        stale = describe_newer_data_elsewhere(asked.ledger, asked.wanted.drbdadm_name, left)
        if (
            left.identifiers is not None
            and lost.identifiers is not None
            and not is_same_or_newer_generation(left.identifiers, lost.identifiers)
        ):
            stale = f"the lost disk of {lost.node} has data that {left.node} does not have"
        remedy = Advice(
            LOST_FOR_GOOD, first=ManualTask(ManualTaskKind.REPLACE_DISK, f"repair the disk of {lost.node}", lost.node)
        )
        return None if stale is None else (stale, remedy)
    if side.disk is DiskState.UP_TO_DATE and asked.resource_pair.is_connected:
        return None
    seen = f"its disk is {asked.own_side.disk.value}, and its connection is {asked.own_side.connection.value}"
    return seen, UNTIL_EQUAL


def _refuse_promote_if_peer_mounted(asked: RuleContext) -> Found:
    """Checked before the rules about settings, so that no setting is written for a second Primary that is then
    refused."""
    if not asked.peer_side.volume.ordinary:
        return None
    seen = (
        f"{asked.peer_side.node} has mounted {asked.peer_side.volume.ordinary}, which would be destroyed if a second node "
        "mounted it too"
    )
    return seen, task_then_retry_advice(
        ManualTask(ManualTaskKind.EDIT_CONFIG, f"write primaries = 1 in [resource.{asked.wanted.name}] of cluster.toml")
    )


def _refuse_unfenced_dual_primary(wanted: WantedResource) -> Found:
    """Two Primaries are wanted, and nothing keeps a lost link from becoming split brain."""
    if wanted.fencing != "dont-care" or wanted.accept_no_fencing:
        return None
    words = (
        f"write primaries = 1 in [resource.{wanted.name}] of cluster.toml, so that only one node at a time uses the "
        "data. To have two Primaries without fencing, and risk a split brain at each lost link: accept_no_fencing = "
        "true in [cluster]"
    )
    task = ManualTask(ManualTaskKind.EDIT_CONFIG, words)
    if wanted.unused_fence:
        return (
            "fencing works only in a cluster with a [filesystem.NAME], so the [node.NAME.fence] in cluster.toml is not "
            "used. Without fencing, a lost link between two Primaries becomes split brain"
        ), Advice(first=task)
    return (
        "no fencing is configured, so a lost link between two Primaries would become split brain",
        Advice(
            "to have two Primaries with fencing",
            orchestrate_command("explain", f"[node.{wanted.nodes[0]}.fence]"),
            first=task,
        ),
    )


def _is_initial_sync_step(asked: RuleContext) -> bool:
    """The pair is new, and this step is one of those that lead to its first copy."""
    new = all(side.volume.metadata is MetadataState.MISSING for side in asked.resource_pair.sides)
    return asked.step.kind in (Action.FORCE_PRIMARY, Action.CLEAR_BITMAP, MAKE_ROOM, ADD_METADATA) or (
        asked.step.kind is Action.CREATE_METADATA and new
    )


def _refuse_unsafe_dual_primary(asked: RuleContext) -> Found:
    pair, wanted = asked.resource_pair, asked.wanted
    if asked.step.kind is not Action.PROMOTE:  # said before hours of copying, and not after them
        return _refuse_unfenced_dual_primary(wanted) if wanted.primaries == 2 and _is_initial_sync_step(asked) else None
    if asked.peer_side.role is Role.SECONDARY:  # it will be the only Primary
        return None
    if not pair.is_connected_and_in_sync:
        disks = "/".join(side.disk.value for side in pair.sides)
        seen = f"the two nodes are {'' if pair.is_connected else 'not '}connected, and their disks are {disks}"
        return seen, UNTIL_EQUAL
    for side in pair.sides:
        running = dict(side.running)
        for name, needed in (("allow-two-primaries", "yes"), ("protocol", "C")):
            if running.get(name) != needed:
                seen = f"DRBD on {side.node} runs with {name} {running.get(name, 'not set')}"
                # a restart would not change that
                if wanted.primaries == 2 and dict(side.due or wanted.net).get(name, needed) != needed:
                    words = (
                        f"write primaries = 1 in [resource.{wanted.name}] of cluster.toml, because two Primaries need "
                        f"{name} {needed}"
                    )
                    return seen, Advice(first=ManualTask(ManualTaskKind.EDIT_CONFIG, words))
                return seen, Advice(
                    "to stop it",
                    orchestrate_command("down"),
                    cost=f"two Primaries need {name} {needed}, which a restart of DRBD sets. "
                    "Nothing is served until `orchestrate up`",
                )
    return _refuse_unfenced_dual_primary(wanted)


def _refuse_if_peer_state_unknown(asked: RuleContext) -> Found:
    gone = asked.goal.skipped_off_nodes(asked.facts)
    for name in asked.wanted.nodes:
        if not asked.facts.node(name).reachable and name not in gone:
            seen = f"{name} cannot be reached: {asked.facts.node(name).why}"
            return seen, Advice(
                "Until it is fenced, `orchestrate` assumes that it is Primary",
                first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make {name} reachable", name),
            )
    if asked.peer_side.node in gone:
        return None
    unread = f"the role of {asked.peer_side.node} could not be read", LOOK_AGAIN
    return unread if asked.peer_side.role is Role.UNKNOWN else None


def _refuse_stop_while_in_use(asked: RuleContext) -> Found:
    standing_on = describe_layer_using_resource(asked.goal, asked.facts, asked.wanted)
    if standing_on:
        return standing_on, "first stop what uses the resource. To see it: orchestrate status"
    return losses.refuse_if_device_in_use(asked.own_side, asked.wanted.name) if asked.goal.stack is None else None


def _refuse_lone_start_on_stale_data(asked: RuleContext) -> Found:
    """Refuse a start without the peer unless this node has the newest data that is known. DRBD itself only knows what
    this side last heard."""
    side, start_the_other = asked.own_side, stale_copy.advise_starting_newer_node(asked.peer_side.node)
    if asked.step.kind is Action.PROMOTE_ALONE and side.disk not in (DiskState.UP_TO_DATE, DiskState.CONSISTENT):
        return f"the disk of {side.node} is {side.disk.value}, so its data may be old", start_the_other
    if side.identifiers is None:
        return "its generation identifiers could not be read", LOOK_AGAIN
    ledger = _without_forgotten_generations(asked, _ledger_with_fresh_peer_uuids(asked))
    stale = describe_newer_data_elsewhere(ledger, asked.wanted.drbdadm_name, side)
    theirs = asked.peer_side.identifiers if asked.wanted.is_link else None
    if theirs is not None and not theirs.just_created and not is_same_or_newer_generation(side.identifiers, theirs):
        stale = f"{asked.peer_side.node} has data that {side.node} does not have"
    if stale is None and is_outdated_or_inconsistent(side):
        whole = side.disk is DiskState.OUTDATED or MetadataFlag.CONSISTENT in side.identifiers.flags
        stale = f"the disk of {side.node} is {'Outdated' if whole else 'Inconsistent'}, so its data may be old"
    return None if stale is None else (stale, start_the_other)


def _without_forgotten_generations(asked: RuleContext, ledger: RunLedger) -> RunLedger:
    """Return the ledger with only the generations that descend from this node's copy, if the node has served alone or
    its ticket allows a take-over. DRBD's history reaches back one resync, so a journal that has missed one names data
    that neither node knows any more."""
    side, node = asked.own_side, asked.facts.node(asked.step.node)
    proven = has_served_alone(side) or (asked.wanted.needs_ticket and may_take_over_by_ticket(node, asked.wanted))
    if not proven or side.identifiers is None:
        return ledger
    return evolve(ledger, newest=tuple(one for one in ledger.newest if is_older_generation(side.identifiers, one[2])))


def _ledger_with_fresh_peer_uuids(asked: RuleContext) -> RunLedger:
    """Return the ledger with the peer's current identifiers in place of the remembered ones, if the peer was just seen
    as Secondary and so cannot write."""
    peer, seen = asked.peer_side, asked.facts.node(asked.peer_side.node)
    if not (seen.reachable and seen.fresh) or peer.identifiers is None or peer.role is not Role.SECONDARY:
        return asked.ledger
    about = (asked.wanted.drbdadm_name, peer.node)
    newest = tuple(
        [
            (name, node, peer.identifiers if (name, node) == about else known)
            for name, node, known in asked.ledger.newest
        ]
    )
    return evolve(asked.ledger, newest=newest)


START_NEWER_NODE_ADVICE = f"switch on the node with the newer data, then: orchestrate up. {LOST_FOR_GOOD}"


def describe_newer_data_elsewhere(ledger: RunLedger, resource: str, side: ResourceOnNode) -> str | None:
    """Which node was seen with data that this side does not have; None if this side has all that was ever seen."""
    for name, node, known in ledger.newest:
        if node == side.node and known.current == SERVED_ALONE:
            continue  # whatever it wrote then, it has
        if (
            name == resource
            and side.identifiers is not None
            and not known.just_created
            and not is_same_or_newer_generation(side.identifiers, known)
        ):
            return f"{node} was last seen with data that {side.node} does not have"
    return None


def _refuse_stop_of_last_good_copy(asked: RuleContext) -> Found:
    """One node is taken down only while the other has all the data."""
    if not asked.goal.only or asked.peer_side.disk is DiskState.UP_TO_DATE or asked.peer_side.node in asked.goal.only:
        return None
    if asked.own_side.disk is not DiskState.UP_TO_DATE:
        return None
    # the role moves, and this disk stays in use
    if asked.step.kind is Action.DEMOTE and asked.wanted.to and asked.resource_pair.has_one_diskless_side:
        return None
    seen = (
        f"{asked.own_side.node} has the only good copy: the disk of {asked.peer_side.node} is "
        f"{asked.peer_side.disk.value}"
    )
    return seen, task_then_retry_advice(
        ManualTask(
            ManualTaskKind.WAIT, "wait until both disks are UpToDate, or stop both nodes with `orchestrate down`"
        )
    )


def _has_tie_breaker_quorum(side: ResourceOnNode) -> bool:
    """Whether this side has DRBD's quorum together with its tie-breaker. The peer, cut off from both, then cannot
    write."""
    votes = side.on_no_quorum != "" and side.tie is not None and side.tie.state is ConnectionState.CONNECTED
    return votes and side.volume.quorum and side.disk is DiskState.UP_TO_DATE and not side.connected


def _refuse_unless_peer_fenced(asked: RuleContext) -> Found:
    if _has_tie_breaker_quorum(asked.own_side):
        return None
    if asked.peer_side.node in asked.goal.skipped_off_nodes(asked.facts):
        return None
    if has_outdated_peer_in_sight(asked.facts, asked.wanted, asked.step.node):
        return None
    if asked.facts.node(asked.peer_side.node).reachable:
        return (f"{asked.peer_side.node} is not off: it answers", Advice("start both nodes", UP))
    return f"it is not known whether {asked.peer_side.node} is off", advice_for_unreachable_node(
        asked.goal, asked.facts, asked.peer_side.node
    )


def _refuse_demote_of_newer_data(asked: RuleContext) -> Found:
    """Refuse to demote a Primary that has data which its peer lacks, because that data would be overwritten. This
    concerns a Primary that `up` makes Secondary so that the two sides can connect."""
    side, peer = asked.own_side, asked.peer_side
    if asked.goal.direction is Direction.DOWN or (asked.wanted.to and asked.resource_pair.has_one_diskless_side):
        return None
    if side.identifiers is None or peer.identifiers is None:
        return "the generation identifiers of a node could not be read", LOOK_AGAIN
    theirs = (peer.identifiers.current, peer.identifiers.bitmap, *peer.identifiers.history)
    if peer.disk is not DiskState.UP_TO_DATE or not any(
        same_generation(side.identifiers.current, one) for one in theirs
    ):
        return f"{peer.node} does not have all of the data of {side.node}", DIVERGED
    # its writes ended with an error
    failed = side.on_no_quorum == "io-error" and not side.volume.quorum and side.out_of_sync is not None
    if side.out_of_sync != 0 and not failed:
        return f"{side.node} has changed {format_size(side.out_of_sync)} that {peer.node} does not have", DIVERGED
    return None


def _refuse_bad_recovery_record(asked: RuleContext) -> Found:
    """Recovery steps must name the victim on record. Any other step that cannot be undone needs readable records."""
    recovers = asked.step.kind in (*DISCARDS, SAVE, RECORD_CONSENT)
    return (
        losses.refuse_conflicting_victim(losses.DiscardContext.of(asked))
        if recovers
        else losses.refuse_if_record_unreadable(losses.DiscardContext.of(asked))
    )


DISCONNECTED_STATES = frozenset(
    {ConnectionState.CONNECTING, ConnectionState.UNCONNECTED, ConnectionState.STAND_ALONE, ConnectionState.MISSING}
)
"""DRBD has no connection to its peer, and says so."""


BOOT_SECONDS = 120.0
"""How much longer than this node the other one may need for its boot."""


def _refuse_unjustified_fencing(asked: RuleContext) -> Found:
    """Refuse to fence the peer unless two paths to it are dead, and the node that asks could then serve all known
    data."""
    victim, side = asked.peer_side.node, asked.own_side
    node, by_hand = asked.facts.node(victim), asked.wanted.arbiter.words.overrule.format(peer=victim)
    if asked.wanted.arbiter.shuts_out and asked.step.kind is not FENCE_PEER:  # it serves only if it wins
        asked = evolve(asked, wanted=evolve(asked.wanted, arbiter=AGENTS))
    if may_fence_running_peer(asked):
        return _refuse_lone_start_on_stale_data(evolve(asked, step=evolve(asked.step, kind=Action.PROMOTE_ALONE)))
    if node.reachable or node.answers:
        return f"{victim} answers", by_hand
    if not side.attached and asked.goal.on_nodes and not has_served_alone(side):
        return f"DRBD on {side.node} was stopped, so it cannot know whether {victim} wrote later", by_hand
    if not side.attached and not (has_served_alone(side) and asked.facts.node(side.node).uptime >= BOOT_SECONDS):
        return f"{asked.wanted.name} on {side.node} is down, so {victim} may just be starting, too", by_hand
    if side.connection not in DISCONNECTED_STATES:
        return f"DRBD on {side.node} still has a connection to {victim}, or may have", by_hand
    if side.role is not Role.SECONDARY:
        return f"{asked.wanted.name} on {side.node} is {side.role.value}, so nothing has to be taken over", by_hand
    alone = evolve(asked, step=evolve(asked.step, kind=Action.PROMOTE_ALONE if side.attached else Action.ATTACH))
    return _refuse_lone_start_on_stale_data(alone) or stale_copy.refuse_start_on_maybe_stale_copy(alone)


RULES: dict[str, SafetyRule] = {
    one.name: one
    for one in (
        SafetyRule(
            "nobody-asked",
            lambda asked: refuse_unattended_step(asked.facts, asked.step, asked.goal, asked.wanted.nodes),
        ),
        SafetyRule(
            "other-manager",
            lambda asked: refuse_step_under_other_manager(asked.facts, asked.goal, asked.wanted.name, asked.step.kind),
        ),
        SafetyRule("one-node-file-system", _refuse_promote_if_peer_mounted),
        *upgrade_rules.RULES,
        *disk_rules.RULES,
        *config_rules.RULES,
        *size_rules.RULES,
        SafetyRule("layer-needs-lower", _refuse_if_lower_layer_not_up),
        SafetyRule("promote-up-to-date", _refuse_promote_of_stale_disk),
        SafetyRule("dual-primary-gate", _refuse_unsafe_dual_primary),
        SafetyRule("no-start-alone-on-stale", _refuse_lone_start_on_stale_data),
        SafetyRule("alone-needs-fenced-peer", _refuse_unless_peer_fenced),
        SafetyRule(stale_copy.RULE, stale_copy.refuse_start_on_maybe_stale_copy),
        SafetyRule("never-stop-the-only-good", _refuse_stop_of_last_good_copy),
        SafetyRule("stop-from-top", _refuse_stop_while_in_use),
        SafetyRule("only-older-steps-down", _refuse_demote_of_newer_data),
        SafetyRule("unknown-is-not-down", _refuse_if_peer_state_unknown),
        SafetyRule(
            "no-discard-without-consent",
            lambda asked: losses.refuse_without_valid_consent(losses.DiscardContext.of(asked)),
        ),
        SafetyRule("one-victim", _refuse_bad_recovery_record),
        SafetyRule("victim-is-idle", lambda asked: losses.refuse_if_victim_in_use(losses.DiscardContext.of(asked))),
        SafetyRule(
            "never-discard-the-only-good",
            lambda asked: losses.refuse_if_survivor_unhealthy(losses.DiscardContext.of(asked)),
        ),
        SafetyRule("primary-first", lambda asked: losses.refuse_if_third_node_primary(asked.facts, asked.wanted)),
        SafetyRule(
            "save-before-discard", lambda asked: losses.refuse_discard_before_save(losses.DiscardContext.of(asked))
        ),
        SafetyRule(
            "fence-the-hung-victim-only",
            lambda asked: losses.refuse_unjustified_power_cycle(losses.DiscardContext.of(asked)),
        ),
        *witness_rules.RULES,
        SafetyRule("fence-the-lost-only", _refuse_unjustified_fencing),
        *TICKET_RULES,
        *jobs.RULES,
        *kept_parts.RULES,
        SafetyRule("verify-at-rest", lambda asked: why_verify_cannot_run(asked.resource_pair)),
        SafetyRule(
            "discards-the-victim-only",
            lambda asked: losses.refuse_if_survivor_would_lose(losses.DiscardContext.of(asked)),
        ),
    )
}
"""Every rule, in the order in which they are asked. A kind of step names those that judge it."""


def find_running_state_violation(facts: ClusterFacts, wanted: WantedResource, goal: Goal) -> RuleViolation | None:
    """Return the first rule that a running resource breaks although no step is due, or None. A resource does not count
    as done if its settings differ or discard data automatically, or if its disk was used outside DRBD."""
    for name in ("no-auto-discard", "same-settings", "backing-touched", "new-disk-new-metadata"):
        for node in wanted.nodes:
            found = RULES[name].check(RuleContext(facts, Step(Action.PROMOTE, node, wanted.name), wanted, goal))
            if found is not None:
                return RuleViolation(name, *found)
    return None


def find_step_violation(
    facts: ClusterFacts, step: Step, wanted: WantedResource, goal: Goal, ledger: RunLedger | None = None
) -> RuleViolation | None:
    """The first rule that this step would break, for whichever link or volume."""
    ledger = ledger or RunLedger()
    if wanted.node_pair_links:
        links = (_find_violation_for_node_pair(facts, step, link, goal, ledger) for link in wanted.node_pair_links)
        return next((violation for violation in links if violation is not None), None)
    views, goal = facts_per_volume(facts, wanted.name), goal.for_step(step)
    if len(views) == 1:
        return _ask_rules(RuleContext(facts, step, wanted, goal, ledger))
    found = (
        _ask_rules(RuleContext(view, step, wanted.for_volume(number), goal, ledger, facts))
        for number, view in zip(volume_numbers(facts, wanted.name), views, strict=True)
        if step.volume in (None, number)
    )
    return next((violation for violation in found if violation is not None), None)


def _find_violation_for_node_pair(
    facts: ClusterFacts, step: Step, link: WantedResource, goal: Goal, ledger: RunLedger
) -> RuleViolation | None:
    """Judge a step on one of several connections of its node. If that connection is cut, a promotion is judged as a
    promotion without the peer."""
    if step.node not in link.nodes or step.peer not in ("", link.peer_of(step.node)):
        return None
    consent = next((one for one in goal.consents if one.resource == link.name), None)
    if consent is not None and not consent.is_about_nodes(link.nodes):
        if step.kind.of_recovery or (step.node == consent.victim and step.kind in (Action.DEMOTE, Action.TAKE_DOWN)):
            return None  # the link of the consent judges it
        goal = evolve(goal, consents=())
    view = facts_narrowed_to_node_pair(facts, link)
    side = view.node(step.node).side(link.name)
    if (
        step.kind is Action.PROMOTE
        and not facts.node(link.peer_of(step.node)).reachable
        and _drbd_reports_peer_healthy(side)
    ):
        return None
    if step.kind is Action.PROMOTE and has_quorum_without_peer(side):
        step = step.with_row(next(row for row in degraded.TABLE if row.step is Action.PROMOTE_ALONE))
    return find_step_violation(view, step, link, evolve(goal, resources=(link,)), ledger)


def _drbd_reports_peer_healthy(side: ResourceOnNode) -> bool:
    """Whether DRBD is connected to a Secondary peer and both disks are UpToDate. A promotion needs no more from a peer
    that cannot be reached."""
    return side.connected and side.disk is side.peer_disk is DiskState.UP_TO_DATE and side.peer_role is Role.SECONDARY


@cache
def _rule_names(row: Row) -> list[str]:
    """Return the names of the rules of the row and of its step kind, in the order of RULES. Raises ValueError for a
    name that no rule has."""
    return sorted({*row.rules, *(row.step.rule_names if row.step else ())}, key=list(RULES).index)


def _ask_rules(asked: RuleContext) -> RuleViolation | None:
    row = asked.step.row
    return first_violation(map(RULES.__getitem__, _rule_names(row) if row else ()), asked)
