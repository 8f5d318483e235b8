"""What is said in the states from which no row leads on: the rule, the evidence, and what to type next."""

from __future__ import annotations

from states.amounts import size_words
from states.diagnosis import Cause, in_short
from states.diagnosis.words import until
from states.facts import ClusterFacts, Side
from states.goal import Decision, Goal, Kind, Ledger, Refused, Step, Waiting, Wanted
from states.machines.pair import Pair, inflated
from states.machines.resource import classify
from states.remedy import STATUS, Advice, ByHand, Task, as_advice, ours, then_again
from states.rules.reach import fencing, waits_for
from states.vocabulary import Metadata, Resource

S = Resource


def _decide(words: str, page: str) -> Advice:
    return Advice("to read how", ours("explain", page), first=Task(ByHand.DECIDE, words))


WAY_OUT: dict[Resource, tuple[str, Advice]] = {
    # state          rule                            the next step, if the diagnosis does not say it
    S.SPLIT_BRAIN: ("no-discard-without-consent", _decide("decide whose changes to keep", "split-brain")),
    S.DIVERGED: ("look-before-connect", _decide("decide what becomes of the older Primary", "diverged")),
    S.UNRELATED: ("look-before-connect", _decide("check `disk` in cluster.toml: these two disks never belonged together", "unrelated")),
    S.SUSPECT: ("suspect-is-not-healthy", _decide("serve from the side with the newer data only", "suspect")),
    S.FROZEN: ("no-steps-while-frozen", Advice(first=Task(ByHand.DECIDE, "find out what suspended its IO"))),
    S.STAND_ALONE: ("connect-refused", then_again(Task(ByHand.REPAIR_NODE, "correct what the kernel reports"))),
    S.UNKNOWN: ("unknown-is-not-down", Advice("to see which node could not be read", STATUS)),
    S.DEGRADED: ("unknown-is-not-down", then_again(Task(ByHand.MAKE_REACHABLE, "switch the other node on, or make it reachable"))),
    S.INCONSISTENT: ("no-force-primary", _decide("neither side has good data: decide which one to start from", "both inconsistent")),
}


SAYS_MORE = frozenset({
    Cause.SPLIT_BRAIN, Cause.SPLIT_BRAIN_HISTORY, Cause.WRONG_WAY, Cause.DIVERGED, Cause.UNRELATED, Cause.SUSPECT, Cause.WRONG_SECRET, Cause.SETTINGS,
    Cause.PROTOCOL, Cause.LIVELOCK, Cause.STALLED, Cause.PORT_BLOCKED, Cause.FROZEN, Cause.NO_DISK, Cause.REFUSED, Cause.MARKED, Cause.UNKNOWN,
    Cause.HANDLER,
})
"""Diagnoses that say what the state alone does not."""


def _side_words(side: Side) -> str:
    words = f"{side.node} is {side.role.value}/{side.disk.value}"
    if side.out_of_sync:
        words += f", {size_words(side.out_of_sync)} out of sync{inflated(side)}"
    unread = f", {side.signature}" if side.signature and side.metadata is Metadata.UNKNOWN and not side.attached else ""
    return words + unread + (f", and its kernel reports: {side.trouble.text}" if side.trouble else "")


NO_ROW = ("no-row", Advice("this case is missing in the program: please report it"))


def explain(goal: Goal, facts: ClusterFacts, pair: Pair, state: Resource) -> Refused:
    """The refusal for a state that no step leads out of."""
    rule, _ = WAY_OUT.get(state, NO_ROW)
    return Refused(rule, f"{goal.direction.value} {pair.wanted.name}", *trouble(goal, facts, pair, state))


def way_out(goal: Goal, facts: ClusterFacts, wanted: Wanted, state: Resource) -> tuple[str, Advice]:
    """The rule and what to type next."""
    return WAY_OUT.get(state, NO_ROW)[0], trouble(goal, facts, Pair.of(facts, wanted, Ledger()), state)[1]


def trouble(goal: Goal, facts: ClusterFacts, pair: Pair, state: Resource) -> tuple[str, Advice]:
    """What was seen of a resource, and what to type."""
    dark = next((name for name in pair.wanted.nodes if not facts.node(name).reachable), None)
    if state is S.FROZEN and dark is not None:
        waiting = next(name for name in pair.wanted.nodes if name != dark)
        return _sides(state, pair), _thaw(goal, waiting, dark, pair.wanted.name)
    return _diagnosed(facts, pair, state)


def _diagnosed(facts: ClusterFacts, pair: Pair, state: Resource) -> tuple[str, Advice]:
    """The same in the words of the diagnosis, if it says more than the state."""
    said, advice = _diagnosis(pair, facts)
    if advice is None:
        return _sides(state, pair), WAY_OUT.get(state, NO_ROW)[1]
    return f"{state.value}: {said}", advice


def until_off(goal: Goal, facts: ClusterFacts, waiting: str, victim: str) -> Advice:
    """What to do about a node that waits until another one is off. If that one answers, it is the same as for the IO that waits with it."""
    for wanted in goal.resources if facts.node(victim).reachable else ():
        pair = Pair.of(facts, wanted, Ledger())
        if {waiting, victim} <= set(wanted.nodes) and classify(pair) is S.FROZEN:
            return trouble(goal, facts, pair, S.FROZEN)[1]
    words = waits_for(goal, facts, waiting, victim)
    if not facts.node(victim).reachable:
        return as_advice(words)
    if not all(side.connected for name in (waiting, victim) for _, side in facts.node(name).sides):
        return Advice(command=STATUS, first=Task(ByHand.REPAIR_NETWORK, str(words)))
    last = [node.name for node in facts.nodes if node.name in (waiting, victim)][-1]
    waited = Task(ByHand.WAIT, "both nodes answer and are connected again, but the cluster's locks still wait. Wait for one minute")
    return Advice("if they still wait then", ("reboot",), last, f"Clients of {last} are interrupted", waited)


def _sides(state: Resource, pair: Pair) -> str:
    return f"{state.value}: {'; '.join(map(_side_words, pair.sides))}"


def _thaw(goal: Goal, waiting: str, dark: str, resource: str) -> Advice:
    """What to do about IO that waits for a node that does not answer. Without fencing only the operator can decide that IO may continue."""
    if fencing(goal) == "none":
        return Advice("when it has no power", ("drbdadm", "resume-io", resource), waiting,
                      first=Task(ByHand.SWITCH_OFF, f"switch {dark} off", dark))
    waits = f"IO waits until {dark} is known to be off"
    if fencing(goal) == "agent":
        return Advice(f"{waits}. To switch {dark} off", ours("fence", dark))
    return Advice("when it has no power", ours("fence-ack", dark),
                  first=Task(ByHand.SWITCH_OFF, f"{waits}. Switch {dark} off by hand", dark))


def _diagnosis(pair: Pair, facts: ClusterFacts) -> tuple[str, Advice | None]:
    """What the diagnosis adds to evidence and remedy; "" and None where it adds nothing."""
    kind, summary, advice = in_short(pair, facts)
    return (summary, advice) if kind in SAYS_MORE else ("", None)


def layer_overdue(waiting: Waiting, waited: float) -> Refused:
    """The refusal for a layer that took longer than it may."""
    return Refused("deadline", f"{waiting.layer} on {' and '.join(waiting.nodes)}", f"it was not finished after {waited:.0f} s: {waiting.why}",
                   then_again(Task(ByHand.REPAIR_NODE, f"remove the cause that `journalctl` shows on {' and '.join(waiting.nodes)}")), Kind.DEADLINE)


def overdue(waiting: Waiting, facts: ClusterFacts, pair: Pair, state: Resource, waited: float) -> Refused:
    """The refusal for a wait that lasted longer than it may."""
    if state is S.SUSPECT:
        return Refused(WAY_OUT[state][0], f"up {pair.wanted.name}", *_diagnosed(facts, pair, state))
    if waiting.event == "claim_ends":
        return Refused("one-destructive-in-flight", f"every step on {pair.wanted.name}", f"{waiting.why}, after {waited:.0f} s",
                       then_again(Task(ByHand.WAIT, f"wait until that process on {waiting.nodes[0]} has ended", waiting.nodes[0])), Kind.DEADLINE)
    if state is S.SYNC_STALLED:
        said, advice = _diagnosis(pair, facts)
        words = f"nothing was copied for another {waited:.0f} s: {said or '; '.join(map(_side_words, pair.sides))}"
        return Refused("deadline", f"copying {pair.wanted.name}", words, advice or Advice("to see its state", STATUS), Kind.DEADLINE)
    sides = "; ".join(f"{side.node} is {side.connection.value}" for side in pair.sides)
    ports = "; ".join(
        f"firewall of {name}: {facts.node(name).layer('port').detail}" for name in pair.wanted.nodes if facts.node(name).layer("port").detail
    )
    said, advice = _diagnosis(pair, facts)
    remedy = advice or then_again(Task(ByHand.REPAIR_NETWORK, "check the replication network and every firewall between the nodes"))
    return Refused(
        "deadline", f"wait until {until(waiting.event)} ({pair.wanted.name})",
        "; ".join(filter(None, (f"not done after {waited:.0f} s", said, sides, ports))), remedy, Kind.DEADLINE,
    )


def version_unread(goal: Goal, wanted: Wanted, unread: tuple[str, ...], moves: tuple[Step, ...]) -> Decision:
    """Refuse while the version of DRBD is not known, unless a step that loads its module is under way."""
    if moves:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    return Refused("fresh-facts", f"{goal.direction.value} {wanted.name}", f"the version of DRBD on {' and '.join(unread)} cannot be read",
                   then_again(Task(ByHand.REPAIR_NODE, f"on {unread[0]}, install DRBD 8.3, 8.4 or 9: see `modinfo drbd` and /proc/drbd",
                                   unread[0])), Kind.FAILED)


def warnings(pair: Pair) -> tuple[str, ...]:
    """What was accepted, or is not used, of a pair that has reached its goal."""
    wanted, texts = pair.wanted, []
    if wanted.fencing == "dont-care" and wanted.accept_no_fencing and wanted.primaries == 2:
        texts.append(f"{wanted.name} has two Primaries and no fencing (accept_no_fencing), so a lost link becomes split brain")
    if wanted.unused_fence:
        texts.append("the [node.NAME.fence] in cluster.toml is not used: fencing works only in a cluster with a [filesystem.NAME]")
    if wanted.accept_auto_discard:
        texts.append(f"{wanted.name} may discard data without asking after a split brain (accept_auto_discard)")
    return tuple(texts)
