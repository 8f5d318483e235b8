"""Rules that always hold: named predicates over facts and one step. A rule answers with what was seen, or with None.

They are asked three times: when a step is decided, right before it is sent, and by the search that tries to break them.
No rule trusts that another one was asked.
"""

from __future__ import annotations

from states.amounts import size_words
from states.evolve import evolve
from states.facts import ClusterFacts, Side
from states.goal import DESTRUCTIVE, Direction, Do, Goal, Ledger, Step, Wanted
from states.identifiers import SERVED_ALONE, Flag, Identifiers, same
from states.links import between
from states.machines.quorum import has_majority
from states.machines.standing import stack_stands_on
from states.records import is_marked_old, went_on_alone
from states.remedy import STATUS, UP, Advice, ByHand, Task, ours, then_again
from states.rules import config as config_rules
from states.rules import disk as disk_rules
from states.rules import old_copy
from states.rules import recovery as losses
from states.rules.asked import Asked, Rule, Violation, rule
from states.rules.last_resort import serves_nobody
from states.rules.managers import other_manager
from states.rules.reach import or_alone
from states.rules.unasked import unasked
from states.rules.verify import not_comparable
from states.stacks import spec
from states.vocabulary import ConnectionState, DiskState, Layer, Metadata, Role
from states.volumes import by_volume, numbers_of

UNTIL_EQUAL = Advice("if nothing is being copied", UP, first=Task(ByHand.WAIT, "wait until both sides are connected and UpToDate"))
Found = tuple[str, str | Advice] | None
DIVERGED = Advice(command=ours("explain", "diverged"), first=Task(ByHand.DECIDE, "decide which changes to keep"))
LOOK_AGAIN = Advice("look again", STATUS)
LOST_FOR_GOOD = "If that data is lost for good: orchestrate explain 'The newer data is lost for good'"


def _layer_needs_lower(asked: Asked) -> Found:
    node = asked.facts.node(asked.step.node)
    for name in spec(asked.step.layer).needs:
        if node.layer(name).state is not Layer.UP:
            return (f"{name} is {node.layer(name).state.value} on {node.name}",
                    f"{name} has to be Up first; to see its state: orchestrate status")
    return None


def _promote_up_to_date(asked: Asked) -> Found:
    side, peer = asked.side, asked.peer
    if asked.pair.shares_a_disk and asked.wanted.to:
        left, lost = (side, peer) if side.disk is DiskState.UP_TO_DATE else (peer, side)  # both use the disk that is left
        stale = stale_words(asked.ledger, asked.wanted.label, left)
        if left.identifiers is not None and lost.identifiers is not None and not descends(left.identifiers, lost.identifiers):
            stale = f"the lost disk of {lost.node} has data that {left.node} does not have"
        remedy = Advice(LOST_FOR_GOOD, first=Task(ByHand.REPLACE_DISK, f"repair the disk of {lost.node}", lost.node))
        return None if stale is None else (stale, remedy)
    if side.disk is DiskState.UP_TO_DATE and asked.pair.met:
        return None
    seen = f"its disk is {asked.side.disk.value}, and its connection is {asked.side.connection.value}"
    return seen, UNTIL_EQUAL


def _one_node_file_system(asked: Asked) -> Found:
    """Asked before the rules about settings: nothing is written for a second Primary that there will not be."""
    if not asked.peer.ordinary:
        return None
    seen = f"{asked.peer.node} has mounted {asked.peer.ordinary}, which would be destroyed if a second node mounted it too"
    return seen, then_again(Task(ByHand.EDIT_CONFIG, f"write primaries = 1 in [resource.{asked.wanted.name}] of cluster.toml"))


def _two_without_fencing(wanted: Wanted) -> Found:
    """Two Primaries are wanted, and nothing keeps a lost link from becoming split brain."""
    if wanted.fencing != "dont-care" or wanted.accept_no_fencing:
        return None
    words = (f"write primaries = 1 in [resource.{wanted.name}] of cluster.toml, so that only one node at a time uses the data. "
             "To have two Primaries without fencing, and risk a split brain at each lost link: accept_no_fencing = true in [cluster]")
    task = Task(ByHand.EDIT_CONFIG, words)
    if wanted.unused_fence:
        return ("fencing works only in a cluster with a [filesystem.NAME], so the [node.NAME.fence] in cluster.toml is not used. "
                "Without fencing, a lost link between two Primaries becomes split brain"), Advice(first=task)
    return ("no fencing is configured, so a lost link between two Primaries would become split brain",
            Advice("to have two Primaries with fencing", ours("explain", "[node.NAME.fence]"), first=task))


def _first_copy(asked: Asked) -> bool:
    """The pair is new, and this step is one of those that lead to its first copy."""
    new = all(side.metadata is Metadata.MISSING for side in asked.pair.sides)
    return asked.step.do in (Do.FORCE_PRIMARY, Do.CLEAR_BITMAP) or (asked.step.do is Do.CREATE_METADATA and new)


def _dual_primary_gate(asked: Asked) -> Found:
    pair, wanted = asked.pair, asked.wanted
    if asked.step.do is not Do.PROMOTE:  # said before hours of copying, and not after them
        return _two_without_fencing(wanted) if wanted.primaries == 2 and _first_copy(asked) else None
    if not pair.at_rest:
        disks = "/".join(side.disk.value for side in pair.sides)
        seen = f"the two sides are {'' if pair.met else 'not '}connected, and their disks are {disks}"
        return seen, UNTIL_EQUAL
    for side in pair.sides:
        running = dict(side.running)
        for name, needed in (("allow-two-primaries", "yes"), ("protocol", "C")):
            if running.get(name) != needed:
                seen = f"DRBD on {side.node} runs with {name} {running.get(name, 'not set')}"
                return seen, Advice("to stop it", ours("down"), cost=f"two Primaries need {name} {needed}, which a restart of DRBD sets. "
                                    "Nothing is served until `orchestrate up`")
    return _two_without_fencing(wanted)


def _unknown_is_not_down(asked: Asked) -> Found:
    gone = asked.goal.gone(asked.facts)
    for name in asked.wanted.nodes:
        if not asked.facts.node(name).reachable and name not in gone:
            seen = f"{name} cannot be reached: {asked.facts.node(name).why}"
            return seen, Advice("Until it is fenced, `orchestrate` assumes that it is Primary",
                                first=Task(ByHand.MAKE_REACHABLE, f"make {name} reachable", name))
    if asked.peer.node in gone:
        return None
    unread = f"the role of {asked.peer.node} could not be read", LOOK_AGAIN
    return unread if asked.peer.role is Role.UNKNOWN else None


def _stop_from_top(asked: Asked) -> Found:
    standing_on = stack_stands_on(asked.goal, asked.facts, asked.wanted)
    if standing_on:
        return standing_on, "first stop what uses the resource. To see it: orchestrate status"
    return losses.in_use(asked.side, asked.wanted.name) if asked.goal.stack is None else None


def _no_start_alone_on_stale(asked: Asked) -> Found:
    """Alone means: the data served is the newest that anybody knows of. DRBD itself only knows what this side last heard."""
    side, start_the_other = asked.side, old_copy.switch_on_newer(asked.peer.node)
    if asked.step.do is Do.PROMOTE_ALONE and side.disk not in (DiskState.UP_TO_DATE, DiskState.CONSISTENT):
        return f"its disk is {side.disk.value}, so its data may be old", start_the_other
    if side.identifiers is None:
        return "its generation identifiers could not be read", LOOK_AGAIN
    stale = stale_words(_as_seen(asked), asked.wanted.label, side)
    theirs = asked.peer.identifiers if asked.wanted.is_link else None
    if theirs is not None and not theirs.just_created and not descends(side.identifiers, theirs):
        stale = f"{asked.peer.node} has data that {side.node} does not have"
    if stale is None and is_marked_old(side):
        whole = side.disk is DiskState.OUTDATED or Flag.CONSISTENT in side.identifiers.flags
        stale = f"its disk is {'Outdated' if whole else 'Inconsistent'}, so its data may be old"
    return None if stale is None else (stale, start_the_other)


def _as_seen(asked: Asked) -> Ledger:
    """What was remembered of the other side gives way to what it shows now, if nothing can write there."""
    peer, seen = asked.peer, asked.facts.node(asked.peer.node)
    if not (seen.reachable and seen.fresh) or peer.identifiers is None or peer.role is not Role.SECONDARY:
        return asked.ledger
    about = (asked.wanted.label, peer.node)
    newest = tuple([(name, node, peer.identifiers if (name, node) == about else known) for name, node, known in asked.ledger.newest])
    return evolve(asked.ledger, newest=newest)


START_THE_OTHER = f"switch on the node with the newer data, then: orchestrate up. {LOST_FOR_GOOD}"


def stale_words(ledger: Ledger, resource: str, side: Side) -> str | None:
    """Which node was seen with data that this side does not have; None if this side has all that was ever seen."""
    for name, node, known in ledger.newest:
        if node == side.node and known.current == SERVED_ALONE:
            continue  # whatever it wrote then, it has
        if name == resource and side.identifiers is not None and not known.just_created and not descends(side.identifiers, known):
            return f"{node} was last seen with data that {side.node} does not have"
    return None


def descends(own: Identifiers, known: Identifiers) -> bool:
    """The data is the same as what was known, or came after it."""
    return any(same(known.current, one) for one in (own.current, own.bitmap, *own.history))


def _not_the_last_good_copy(asked: Asked) -> Found:
    """One node is taken down only while the other has all the data."""
    if not asked.goal.only or asked.peer.disk is DiskState.UP_TO_DATE or asked.peer.node in asked.goal.only:
        return None
    if asked.side.disk is not DiskState.UP_TO_DATE:
        return None
    if asked.step.do is Do.DEMOTE and asked.wanted.to and asked.pair.shares_a_disk:  # the role moves, and this disk stays in use
        return None
    seen = f"{asked.side.node} has the only good copy: the disk of {asked.peer.node} is {asked.peer.disk.value}"
    return seen, then_again(Task(ByHand.WAIT, "wait until both disks are UpToDate, or stop both nodes with `orchestrate down`"))


def _outvotes_the_other(side: Side) -> bool:
    """DRBD's quorum is with this side and its tie-breaker: the other one, cut off from both, cannot write."""
    votes = side.on_no_quorum != "" and side.tie is not None and side.tie.connection is ConnectionState.CONNECTED
    return votes and side.quorum and side.disk is DiskState.UP_TO_DATE and not side.connected


def _only_beside_an_absent(asked: Asked) -> Found:
    if _outvotes_the_other(asked.side):
        return None
    if asked.peer.node in asked.goal.gone(asked.facts):
        return None
    if asked.facts.node(asked.peer.node).reachable:
        return (f"{asked.peer.node} is not off: it answers",
                Advice("start both nodes", UP))
    return f"it is not known whether {asked.peer.node} is off", or_alone(asked.goal, asked.facts, asked.peer.node)


def _only_older_steps_down(asked: Asked) -> Found:
    """Judges a Primary that `up` makes Secondary so that the two sides can connect. What it alone has would be overwritten."""
    side, peer = asked.side, asked.peer
    if asked.goal.direction is Direction.DOWN or (asked.wanted.to and asked.pair.shares_a_disk):
        return None
    if side.identifiers is None or peer.identifiers is None:
        return "the generation identifiers of a side could not be read", LOOK_AGAIN
    theirs = (peer.identifiers.current, peer.identifiers.bitmap, *peer.identifiers.history)
    if peer.disk is not DiskState.UP_TO_DATE or not any(same(side.identifiers.current, one) for one in theirs):
        return f"{peer.node} does not have all of the data of {side.node}", DIVERGED
    failed = side.on_no_quorum == "io-error" and not side.quorum and side.out_of_sync is not None  # its writes ended with an error
    if side.out_of_sync != 0 and not failed:
        return f"{side.node} has changed {size_words(side.out_of_sync)} that {peer.node} does not have", DIVERGED
    return None


def _one_victim(asked: Asked) -> Found:
    """Recovery steps must name the victim on record. Any other step that cannot be undone needs readable records."""
    recovers = asked.step.do in (Do.DISCARD, Do.SAVE, Do.RECORD_CONSENT)
    return losses.one_victim(asked.loss) if recovers else losses.every_record_read(asked.loss)


APART = frozenset({ConnectionState.CONNECTING, ConnectionState.UNCONNECTED, ConnectionState.STAND_ALONE, ConnectionState.MISSING})
"""DRBD has no connection to its peer, and says so."""


BOOT_SECONDS = 120.0
"""How much longer than this node the other one may need for its boot."""


def _lost_for_good(asked: Asked) -> Found:
    """A node is switched off only if two ways to it are dead, and the node that asks could then serve all that is known."""
    victim, side = asked.peer.node, asked.side
    node, by_hand = asked.facts.node(victim), f"only if you want to switch {victim} off: orchestrate fence {victim}"
    if serves_nobody(asked):
        return _no_start_alone_on_stale(evolve(asked, step=evolve(asked.step, do=Do.PROMOTE_ALONE)))
    if node.reachable or node.answers:
        return f"{victim} answers", by_hand
    if not side.attached and not (went_on_alone(side) and asked.facts.node(side.node).uptime >= BOOT_SECONDS):
        return f"{asked.wanted.name} on {side.node} is down, so {victim} may just be starting, too", by_hand
    if side.connection not in APART:
        return f"DRBD on {side.node} still has a connection to {victim}, or may have", by_hand
    if side.role is not Role.SECONDARY:
        return f"{asked.wanted.name} on {side.node} is {side.role.value}, so nothing has to be taken over", by_hand
    alone = evolve(asked, step=evolve(asked.step, do=Do.PROMOTE_ALONE if side.attached else Do.ATTACH))
    return _no_start_alone_on_stale(alone) or old_copy.unsure(alone)


RULES: dict[str, Rule] = {one.name: one for one in (
    rule("nobody-asked", lambda asked: unasked(asked.facts, asked.step, asked.goal, asked.wanted.nodes), *Do),
    rule("other-manager", lambda asked: other_manager(asked.facts, asked.goal, asked.wanted.name, asked.step.do), *set(Do) - {Do.VERIFY}),
    rule("one-node-file-system", _one_node_file_system, Do.PROMOTE),
    *disk_rules.RULES,
    *config_rules.RULES,
    rule("layer-needs-lower", _layer_needs_lower, Do.START_LAYER),
    rule("promote-up-to-date", _promote_up_to_date, Do.PROMOTE),
    rule("dual-primary-gate", _dual_primary_gate, Do.CREATE_METADATA, Do.FORCE_PRIMARY, Do.CLEAR_BITMAP),
    rule("no-start-alone-on-stale", _no_start_alone_on_stale, Do.PROMOTE_ALONE),
    rule("alone-needs-fenced-peer", _only_beside_an_absent, Do.PROMOTE_ALONE),
    rule(old_copy.RULE, old_copy.unsure, Do.PROMOTE_ALONE),
    rule("never-stop-the-only-good", _not_the_last_good_copy, Do.DEMOTE, Do.TAKE_DOWN),
    rule("stop-from-top", _stop_from_top, Do.DEMOTE, Do.TAKE_DOWN),
    rule("only-older-steps-down", _only_older_steps_down, Do.DEMOTE),
    rule("unknown-is-not-down", _unknown_is_not_down, Do.PROMOTE, Do.FORCE_PRIMARY, Do.CLEAR_BITMAP, Do.CONNECT, Do.TAKE_DOWN, Do.DISCARD,
          Do.VERIFY),
    rule("no-discard-without-consent", lambda asked: losses.consented(asked.loss), Do.DISCARD, Do.SAVE, Do.RECORD_CONSENT),
    rule("one-victim", _one_victim, *DESTRUCTIVE, Do.SAVE, Do.RECORD_CONSENT, Do.RECORD_ARCHIVE),
    rule("victim-is-idle", lambda asked: losses.victim_is_idle(asked.loss), Do.DISCARD, Do.SAVE),
    rule("never-discard-the-only-good", lambda asked: losses.survivor_is_good(asked.loss), Do.DISCARD, Do.SAVE, Do.RECORD_CONSENT),
    rule("primary-first", lambda asked: losses.written_by_third(asked.facts, asked.wanted), Do.DISCARD, Do.SAVE, Do.RECORD_CONSENT),
    rule("save-before-discard", lambda asked: losses.saved_first(asked.loss), Do.DISCARD),
    rule("fence-the-hung-victim-only", lambda asked: losses.hangs_for_good(asked.loss), Do.POWER_CYCLE),
    rule("fence-the-lost-only", _lost_for_good, Do.FENCE_PEER),
    rule("verify-at-rest", lambda asked: not_comparable(asked.pair), Do.VERIFY),
    rule("discards-the-victim-only", lambda asked: losses.victim_alone_loses(asked.loss), Do.DISCARD),
)}


def standing(facts: ClusterFacts, wanted: Wanted, goal: Goal) -> Violation | None:
    """What runs, though nothing has to be done: settings that differ, or discard by themselves, and a disk that was in use
    behind DRBD's back, are not "already there"."""
    for name in ("no-auto-discard", "same-settings", "backing-touched"):
        for node in wanted.nodes:
            found = RULES[name].check(Asked(facts, Step(Do.PROMOTE, node, wanted.name), wanted, goal))
            if found is not None:
                return Violation(name, *found)
    return None


def judge(
    facts: ClusterFacts, step: Step, wanted: Wanted, goal: Goal, named: tuple[str, ...] = (), ledger: Ledger | None = None
) -> Violation | None:
    """The first rule this step would break, for whichever link or volume. `named`: rules its table row adds to those that judge every such
    step."""
    if wanted.links:
        links = (_judge_link(facts, step, link, goal, named, ledger) for link in wanted.links)
        return next((violation for violation in links if violation is not None), None)
    numbers, views = numbers_of(facts, wanted.name), by_volume(facts, wanted.name)
    if len(views) == 1:
        return _broken(Asked(facts, step, wanted, goal.at(step), ledger or Ledger()), named)
    concerned = [(wanted.of_volume(number), view) for number, view in zip(numbers, views, strict=True)
                 if step.volume in (None, number)]
    found = (_broken(Asked(view, step, one, goal.at(step), ledger or Ledger(), facts), named) for one, view in concerned)
    return next((violation for violation in found if violation is not None), None)


OF_A_RECOVERY = frozenset({Do.RECORD_CONSENT, Do.SAVE, Do.RECORD_ARCHIVE, Do.FORGET})


def _judge_link(
    facts: ClusterFacts, step: Step, link: Wanted, goal: Goal, named: tuple[str, ...], ledger: Ledger | None
) -> Violation | None:
    """Judge a step on one of several connections of its node. If that one is cut, a promotion is one without the other node."""
    if step.node not in link.nodes or step.peer not in ("", link.peer_of(step.node)):
        return None
    consent = next((one for one in goal.consents if one.resource == link.name), None)
    if consent is not None and not consent.joins(link.nodes):
        if step.do in OF_A_RECOVERY or (step.node == consent.victim and step.do in (Do.DEMOTE, Do.TAKE_DOWN)):
            return None  # the link of the consent judges it
        goal = evolve(goal, consents=())
    view = between(facts, link)
    side = view.node(step.node).side(link.name)
    if step.do is Do.PROMOTE and not facts.node(link.peer_of(step.node)).reachable and _vouches(side):
        return None
    if step.do is Do.PROMOTE and has_majority(side):
        step, named = evolve(step, do=Do.PROMOTE_ALONE), ()
    return judge(view, step, link, evolve(goal, resources=(link,)), named, ledger)


def _vouches(side: Side) -> bool:
    """Its DRBD is connected to a node that cannot be looked at, and says all that a promotion asks of that one."""
    return side.connected and side.disk is side.peer_disk is DiskState.UP_TO_DATE and side.peer_role is Role.SECONDARY


def _broken(asked: Asked, named: tuple[str, ...]) -> Violation | None:
    step = asked.step
    second = step.do is Do.PROMOTE and asked.peer.role is not Role.SECONDARY
    for one in RULES.values():
        if step.do in one.judges or one.name in named or (second and one.name == "dual-primary-gate"):
            found = one.check(asked)
            if found is not None:
                return Violation(one.name, *found)
    return None
