"""One sentence for a stressed person, and what to type next, for each cause."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve

from states.amounts import size_words
from states.diagnosis.causes import (
    Case,
    Cause,
    away,
    behind_the_back,
    by_hand,
    closed,
    failed_handler,
    lost,
    new_over_data,
    outdated_beside_good,
    protocols,
    silent,
    undecided,
    unusable_definition,
    without_module,
)
from states.diagnosis.signatures import paused
from states.diagnosis.words import ago, both, counted, unlike
from states.facts import Generation, NodeFacts, Side
from states.handshake import Verdict
from states.identifiers import same
from states.machines.pair import identifiers_differ, inflated, no_device, steps_down
from states.machines.quorum import IO_ERROR, lacks_quorum
from states.remedy import STATUS, UP, Advice, ByHand, Task, as_advice, ours
from states.rules.reach import other_device, thaw, wrong_node
from states.rules.repair import record_first, touched_disk, unnoted
from states.vocabulary import Contents, DiskState, Metadata, ReplicationState, Role

Said = tuple[str, Advice]
"""The sentence, and the next step."""
BRING_UP, PLAN = Advice(command=UP), Advice(command=ours("plan"))


def _then_up(kind: ByHand, words: str, node: str = "") -> Advice:
    return Advice(command=UP, first=Task(kind, words, node))


def _read(page: str, decision: str) -> Advice:
    """A decision that only a person can make, and the page about it."""
    return Advice("to read how", ours("explain", page), first=Task(ByHand.DECIDE, decision))


def _recover(case: Case) -> Advice:
    return Advice(command=ours("recover-splitbrain", case.pair.wanted.name, "--plan"))


def _drbdadm(case: Case, node: str, verb: str, reason: str = "") -> Advice:
    return Advice(reason, ("drbdadm", verb, case.pair.wanted.name), node)


def _demote(case: Case, side: Side) -> Advice:
    """Make a side Secondary, after what uses it has stopped."""
    stop = Task(ByHand.REPAIR_NODE, f"on {side.node}, stop what uses it ({', '.join(side.users)})", side.node)
    return evolve(_drbdadm(case, side.node, "secondary"), first=stop if side.users else None)


def _names(sides: tuple[Side, ...]) -> str:
    return both(side.node for side in sides)


# -- the data parted ----------------------------------------------------------------------------------------------------

def _split(case: Case) -> Said:
    one, other = case.sides
    dirty = (counted(one), counted(other))
    writers = both(side.node for side, changed in zip(case.sides, dirty, strict=True) if changed == 0 and side.role is Role.PRIMARY)
    if writers:
        meaning = f"{writers} can still write, so each may have writes that the other one does not have"
    elif dirty == (0, 0):
        meaning = "neither has changed anything since, so nothing can be lost"
    elif 0 in dirty:
        same = one if dirty[0] == 0 else other
        meaning = f"{same.node} has changed nothing since"
    elif None in dirty:
        meaning = "each may have writes that the other one does not have"
    else:
        each = both([f"{side.node} has changed {size_words(side.out_of_sync)}{inflated(side)}" for side in case.sides])
        meaning = f"{each}. One side's changes have to be discarded"
    return f"{one.node} and {other.node} both went on alone: {meaning}", _recover(case)


def _history(case: Case) -> Said:
    said = (f"{both([side.node for side in case.sides])} lost each other long ago, and both went on alone. DRBD no longer knows which "
            "blocks differ, so the side that you keep is copied completely over the other one")
    return said, _recover(case)


def _wrong_way(case: Case) -> Said:
    """With --discard-my-data DRBD 9 copies the other way round. DRBD 8.4 ignores that here, so the old side gets a new, blank disk."""
    name, old = case.pair.wanted.name, outdated_beside_good(case.sides)
    if old is None:
        return _unknown(case)
    good = next(side for side in case.sides if side is not old)
    one, other = (side.identifiers for side in (old, good))
    save = Task(ByHand.DECIDE, f"{old.node} may hold writes of its own: keep them first (orchestrate explain 'Save the victim')", old.node)
    has_none = one is not None and other is not None and same(one.current, other.current)
    reconnect = f"drbdadm disconnect {name}; drbdadm connect --discard-my-data {name}"
    type_next = Advice("", ("sh", "-c", reconnect), old.node, first=None if has_none else save)
    if case.generation is not Generation.V9 or not old.attached:
        type_next = _read("unrelated", f"give {old.node} a new, blank disk")
    return (f"{good.node} is UpToDate and has the good data; {old.node} is Outdated and has to be copied from it. Their "
            "generation identifiers say the opposite, so DRBD refuses to connect",
            type_next)


def _diverged(case: Case) -> Said:
    old = case.older
    if old is None:
        return ("one side is newer, and the older one is Primary, so DRBD does not overwrite it",
                _read("diverged", "find the older side with `orchestrate status --why`"))
    new = next(side for side in case.sides if side is not old)
    said = f"{new.node} is newer, and {old.node} is behind but Primary, so DRBD does not overwrite it"
    if steps_down(case.pair) is old:
        return f"{said}. Nothing uses {old.node}, and nothing is lost", BRING_UP
    if old.out_of_sync:
        return (f"{said}. {old.node} has changed {size_words(old.out_of_sync)} since, which the next resync overwrites",
                _read("diverged", f"save what {old.node} wrote before you make it Secondary"))
    return f"{said}. If {old.node} writes, this becomes a split brain", _demote(case, old)


def _unrelated(case: Case) -> Said:
    one, other = case.sides
    return (f"the disks of {one.node} and {other.node} never belonged together. Usually `disk` in cluster.toml is wrong, or one "
            "disk got new metadata"), _read("unrelated", "find out which disk has the data")


def _suspect(case: Case) -> Said:
    name, old = case.pair.wanted.name, case.older
    unseen = max(side.forgotten for side in case.sides)
    if unseen and not identifiers_differ(case.pair) and not any(side.out_of_sync for side in case.sides):
        return (f"{size_words(unseen)} may differ. DRBD 9 forgot which blocks when the sides connected again, "
                "as after a write that failed because quorum was lost", Advice("to compare every block", ours("verify", name)))
    if case.relation.verdict in (Verdict.SPLIT_BRAIN, Verdict.UNRELATED):
        return ("both sides say UpToDate, but their data differs, and each has changes of its own. Serve from one side only",
                _recover(case))
    if old is not None:
        return (f"both sides say UpToDate, but {old.node} has older data. Serve from the other side only",
                _demote(case, old) if old.role is Role.PRIMARY else _drbdadm(case, old.node, "disconnect"))
    marked = [side for side in case.sides if side.out_of_sync]
    amount = size_words(max((side.out_of_sync or 0 for side in marked), default=0))
    mend = _read("suspect", "decide which side has the wrong data")
    if case.generation is Generation.V84 and case.pair.primaries:
        wrong = next((side for side in case.sides if side.role is not Role.PRIMARY), case.sides[1]).node
        mend = Advice(f"if it is {wrong}", ours("verify", name, "--repair", wrong), first=mend.first,
                      cost="Its blocks are saved, and then overwritten")
    return f"both sides say UpToDate, but {amount} differ. Decide which side has the right data, and serve from that side only", mend


# -- a node, or its disk ------------------------------------------------------------------------------------------------

def _unreachable(case: Case) -> Said:
    gone = case.unseen
    names, off = both(node.name for node in gone), case.facts.off & {node.name for node in gone}
    rest = [side for side in case.sides if side.node not in {node.name for node in gone}]
    reach = Advice(command=STATUS, first=Task(ByHand.MAKE_REACHABLE, f"make {names} reachable", gone[0].name))
    if not rest:
        return "neither node can be reached", reach
    side = rest[0]
    frozen = ", and its IO is suspended" if side.suspended else ""
    how = f"{side.node} is {side.role.value} and {side.disk.value}, its connection is {side.connection.value}{frozen}"
    if away(side):
        how = f"{case.pair.wanted.name} is down on {side.node}"
    if off:
        return f"{names} is known to be off; {how}", _then_up(ByHand.SWITCH_ON, f"switch {names} on", gone[0].name)
    if side.connected:
        return (f"{names} cannot be reached over SSH, but DRBD on {side.node} is connected to it",
                Advice(command=STATUS, first=Task(ByHand.MAKE_REACHABLE, f"repair SSH to {names}", gone[0].name)))
    return f"{names} cannot be reached, but may still be running; {how}", reach


def _frozen(case: Case) -> Said:
    """A side that gave up the connection never comes back by itself. Reconnecting is safe if both sides hold the same data."""
    stopped = [side for side in case.sides if lacks_quorum(side)]
    if stopped:
        side = stopped[0]
        repair = _then_up(ByHand.REPAIR_NETWORK, f"repair the replication network of {side.node}", side.node)
        writes = "fail" if side.on_no_quorum == IO_ERROR else "wait"
        return f"{side.node} has no quorum, so its reads and writes {writes}", repair if side.users else BRING_UP
    frozen, gave_up = _names(tuple(side for side in case.sides if side.suspended)), silent(case)
    if all(side.connected for side in case.sides):
        why = "somebody typed `suspend-io`, or its last good disk is gone"
    elif gave_up and case.relation.verdict is Verdict.IN_SYNC:
        return (f"IO on {frozen} is suspended, because {_names(gave_up)} closed the connection. Both sides hold the same data",
                _drbdadm(case, gave_up[0].node, "connect"))
    else:
        why = "the two nodes do not reach each other"
    return f"IO on {frozen} is suspended: {why}", as_advice(thaw(case.facts, case.pair.wanted))


def _no_disk(case: Case) -> Said:
    bad = tuple(side for side in case.sides if lost(side))
    states = both(side.disk.value for side in bad)
    if len(bad) == len(case.sides):
        return f"DRBD has no disk on either node ({states}), so the data cannot be read", BRING_UP
    said = f"DRBD on {_names(bad)} has lost its backing disk ({states}); it uses the disk of the other node while they are connected"
    if case.service_without_disk:
        return said, Advice("to free that node, so that its disk can be replaced", ours("move", case.service_without_disk))
    return said, _then_up(ByHand.REPLACE_DISK, f"repair or replace the disk of {_names(bad)}", bad[0].node)


def _no_module(case: Case) -> Said:
    nodes = without_module(case)
    return f"the kernel that runs on {both(node.name for node in nodes)} has no DRBD module", install_module(nodes[0])


def install_module(node: NodeFacts) -> Advice:
    """How a node gets DRBD's module back."""
    how = node.to_install or "install DRBD's module for the kernel that `uname -r` names, or boot a kernel that has it"
    return _then_up(ByHand.REPAIR_NODE, f"on {node.name}: {how}", node.name)


def _other_name(case: Case) -> Said:
    refused = wrong_node(case.facts, case.pair.wanted)
    return _unknown(case) if refused is None else (f"{refused.what.removeprefix('every step on ')}: {refused.evidence}", refused.advice)


def _no_device(case: Case) -> Said:
    side = next(side for side in case.sides if no_device(side))
    return (f"the disk of {side.node} cannot be used: {side.signature}",
            _then_up(ByHand.REPLACE_DISK, f"on {side.node}, bring that disk back, or write its present name into the configuration",
                     side.node))


def _definition(case: Case) -> Said:
    node, defined = unusable_definition(case)[0]
    return defined.seen, _then_up(ByHand.REPAIR_NODE, str(defined.remedy), node)


def _no_metadata(case: Case) -> Said:
    bare = tuple(side for side in case.sides if side.metadata is Metadata.MISSING and not side.attached)
    full = tuple(side for side in bare if side.contents is Contents.DATA)
    if full:
        return (f"there is no DRBD metadata at the end of the disk of {_names(full)}, and the disk is not blank: {full[0].signature}",
                _read("A disk that is not blank", "find out what is on that disk"))
    return f"there is no DRBD metadata on the disk of {_names(bare)}", PLAN


def _grown(case: Case) -> Said:
    larger = tuple(side for side in case.sides if side.grown)
    return (f"the disk of {_names(larger)} was enlarged while DRBD was down there. Nothing is lost: DRBD moves its metadata to "
            "the new end when it attaches the disk"), BRING_UP


def _other_device(case: Case) -> Said:
    found = other_device(case.pair.wanted.name, case.sides)
    return _unknown(case) if found is None else (found[0], as_advice(found[1]))


def _new_over_data(case: Case) -> Said:
    bad = tuple(side for side in case.sides if new_over_data(side))
    found = "; ".join(dict.fromkeys(side.signature for side in bad))
    return (f"the DRBD metadata on {_names(bad)} is new, but the disk is not blank ({found}). A first copy would overwrite that data",
            PLAN)


def _backing(case: Case) -> Said:
    bad = tuple(side for side in case.sides if behind_the_back(side))
    held = [f"{side.node}: {', '.join(side.holders)}" for side in bad if side.holders]
    if held:
        return (f"something else uses the disk of {_names(bad)} while DRBD is down there ({'; '.join(held)}), so its data "
                "may differ, even if DRBD says UpToDate"), next(map(record_first, filter(unnoted, bad)), Advice(command=ours("check")))
    return touched_disk(case.pair.wanted.label, bad[0])


def _peer_down(case: Case) -> Said:
    gone = tuple(side for side in case.sides if away(side))
    return f"{case.pair.wanted.name} is down on {_names(gone)}", BRING_UP


# -- DRBD refused -------------------------------------------------------------------------------------------------------

def _mend(case: Case) -> Advice:
    """What still runs the wrong setting has to forget it: a side that gave up (StandAlone) has forgotten it already."""
    trying = [side.node for side in case.sides if side.trying]
    if trying:
        return _drbdadm(case, trying[0], "disconnect", "to make DRBD forget the setting that it runs with")
    wish = Task(ByHand.EDIT_CONFIG, "write the settings that you want in cluster.toml")
    return Advice(command=ours("up", "--apply-config"), first=wish)


def _secret(case: Case) -> Said:
    blamed = next((side for side in case.sides if side.trouble is not None), case.sides[0])
    return (f"shared-secret or cram-hmac-alg is not the same on both sides, so {blamed.node} refused the connection",
            _mend(case))


def _settings(case: Case) -> Said:
    blamed = next((side for side in case.sides if side.trouble is not None), case.sides[0])
    trouble, found = blamed.trouble, unlike(*case.sides)
    if trouble is None:
        return f"DRBD would refuse to connect, because a setting differs: {found[0]}", _mend(case)
    setting = trouble.setting
    known = [words for words in found if words.startswith(f"{setting}:")]
    told = known[0] if known else f"{setting} is not the same on both sides"
    if "me=" in trouble.text:  # the kernel's line has both values
        told = f"{blamed.node} logged: {trouble.text}"
    return f"DRBD refuses to connect, because a setting differs: {told}", _mend(case)


def _protocol(case: Case) -> Said:
    words = []
    for node in case.nodes:
        found = protocols(node)
        spoken = f" (protocols {found[0]} to {found[1]})" if found else ""
        words.append(f"{node.name} runs DRBD {node.version or '?'}{spoken}")
    return (f"the two DRBD versions have no protocol in common: {', '.join(words)}",
            _then_up(ByHand.REPAIR_NODE, "install the same version of DRBD on both nodes"))


def _refused(case: Case) -> Said:
    blamed = next((side for side in case.sides if side.trouble is not None), None)
    if blamed is None or blamed.trouble is None:
        return f"DRBD would refuse the connection: {case.relation.why}", PLAN
    return (f"DRBD on {blamed.node} refused the connection: {blamed.trouble.text}",
            _then_up(ByHand.REPAIR_NODE, f"on {blamed.node}, remove the cause that DRBD names", blamed.node))


def _handler(case: Case) -> Said:
    node, handler, code = failed_handler(case.sides)[0]
    return (f"the handler {handler} on {node} ended with exit code {code}, so DRBD dropped the connection",
            _then_up(ByHand.REPAIR_NODE, f"on {node}, repair the program that `drbdadm dump {case.pair.wanted.name}` names as {handler}",
                     node))


# -- nothing is lost ----------------------------------------------------------------------------------------------------

def _livelock(case: Case) -> Said:
    tries = max(side.link.attempts for side in case.sides if side.link is not None)
    rehearsal = any(side.link is not None and "dry-run" in side.link.outcome for side in case.sides)
    why = "somebody typed `connect --tentative`, which repeats for ever" if rehearsal else "DRBD aborts each handshake and begins a new one"
    return (f"the two sides try to connect again and again, and never succeed ({tries} times in the kernel log): {why}",
            _drbdadm(case, next(side.node for side in case.sides if side.trying), "disconnect", "to end these attempts"))


def _by_hand(case: Case) -> Said:
    done = by_hand(case)
    words = [f"on {side.node} {ago(case.facts.node(side.node), side.link.ended_at)}" for side in done if side.link is not None]
    return f"somebody disconnected it {both(words)}; {_would(case)}", BRING_UP


def _would(case: Case) -> str:
    relation, old = case.relation, case.older
    if relation.verdict is Verdict.IN_SYNC:
        return "both sides hold the same data"
    if old is not None and relation.verdict is Verdict.FULL_SYNC:
        return f"when they connect, {old.node} is copied completely from the other side"
    if old is not None and relation.verdict is Verdict.BITMAP_SYNC:
        return f"when they connect, {old.node} catches up, and nothing is lost"
    if relation.verdict is Verdict.UNKNOWN:
        return f"it is not known what would happen when they connect: {relation.why}"
    return f"connecting would end in {relation.verdict.value}"


def _behind(case: Case) -> Said:
    return f"the two sides are not connected, and nothing else is wrong; {_would(case)}", BRING_UP


def _not_connected(case: Case) -> Said:
    return f"DRBD on {_names(silent(case))} does not try to connect; both sides hold the same data", BRING_UP


def _marked(case: Case) -> Said:
    amount = size_words(max(side.out_of_sync or 0 for side in case.sides))
    forgets = ". DRBD 9 forgets these marks when it connects" if case.generation is Generation.V9 else ""
    return (f"both sides have the same generation identifiers, but {amount} are marked as different{forgets}",
            _read("suspect", "decide which side has the right data"))


def _never_synced(case: Case) -> Said:
    return "both sides are new: neither has data yet, and the first copy was never made", BRING_UP


def _no_good_side(case: Case) -> Said:
    return ("neither side has a complete copy of the data, and they are not new",
            _read("both inconsistent", "make no side Primary yet"))


def _port(case: Case) -> Said:
    shut = closed(case)
    said = f"the firewall of {both(node.name for node in shut)} blocks the other node: {shut[0].layer('port').detail}"
    return said, BRING_UP if "port" in case.pair.wanted.layers else open_port(shut[0])


def open_port(node: NodeFacts) -> Advice:
    """How the owner opens DRBD's port in a firewall that `up` leaves alone."""
    commands = node.layer("port").commands
    if not commands:
        return _then_up(ByHand.REPAIR_NODE, f"on {node.name}, open DRBD's port for the other node", node.name)
    lasts = "" if any("--permanent" in one for one in commands) else " (and add that to the rules that it loads at boot)"
    return Advice(f"to open the port for the other node{lasts}", ("sh", "-c", "; ".join(commands)), node.name)


def _network(case: Case) -> Said:
    unsure = both(node.name for node in case.nodes if node.layer("port").state.value == "Unknown")
    filters = f"the firewall of {unsure} could not be read" if unsure else "neither node's firewall blocks the other"
    check = "check the replication network between them (cable, switch, address, filters for outgoing packets)"
    return f"both sides try to connect and do not reach each other; {filters}; {_would(case)}", _then_up(ByHand.REPAIR_NETWORK, check)


def _target(case: Case) -> Side:
    return next((side for side in case.sides if side.disk is DiskState.INCONSISTENT), case.sides[1])


def _stalled(case: Case) -> Said:
    target = _target(case).node
    left = size_words(max((side.out_of_sync or 0 for side in case.sides), default=0))
    look = Task(ByHand.REPAIR_NODE, f"look for a disk that hangs or fails: `dmesg` on both nodes, first on {target}", target)
    restart = _drbdadm(case, target, "disconnect")
    if len(case.pair.primaries) == 2:  # to disconnect two Primaries makes two generations of their data
        restart = Advice(command=ours("down", "--node", target))
    return (f"the resync to {target} has stopped, with {left} left to copy",
            evolve(restart, reason="if it stays stopped, so that `orchestrate up` can start it again", first=look))


def _resyncing(case: Case) -> Said:
    left = size_words(max((side.out_of_sync or 0 for side in case.sides), default=0))
    if paused(case.sides):
        return f"the resync is paused with {left} left, by `drbdadm pause-sync` or until another resource is done", (
            Advice(f"on the node that paused it: drbdadm resume-sync {case.pair.wanted.name}"))
    word = next((side.replication.value for side in case.sides if side.replication is not ReplicationState.ESTABLISHED), "")
    return (f"one side is being copied to the other ({word}), {left} left",
            Advice(command=STATUS, first=Task(ByHand.WAIT, "wait; `orchestrate watch` shows the progress")))


def _healthy(case: Case) -> Said:
    roles = both(f"{side.node} {side.role.value}" for side in case.sides if side.role is not Role.SECONDARY)
    return f"both sides are connected and hold the same data{': ' + roles if roles else ''}", Advice()


def _unknown(case: Case) -> Said:
    return f"the cause is not known, because {'; '.join(undecided(case))}", Advice(command=(*STATUS, "--why"))


SAYINGS: dict[Cause, Callable[[Case], Said]] = {
    Cause.SPLIT_BRAIN: _split,
    Cause.SPLIT_BRAIN_HISTORY: _history,
    Cause.WRONG_WAY: _wrong_way,
    Cause.DIVERGED: _diverged,
    Cause.UNRELATED: _unrelated,
    Cause.SUSPECT: _suspect,
    Cause.UNREACHABLE: _unreachable,
    Cause.FROZEN: _frozen,
    Cause.NO_DISK: _no_disk,
    Cause.WRONG_SECRET: _secret,
    Cause.SETTINGS: _settings,
    Cause.PROTOCOL: _protocol,
    Cause.REFUSED: _refused,
    Cause.HANDLER: _handler,
    Cause.NO_MODULE: _no_module,
    Cause.OTHER_NAME: _other_name,
    Cause.NO_DEVICE: _no_device,
    Cause.DEFINITION: _definition,
    Cause.BACKING: _backing,
    Cause.NEW_OVER_DATA: _new_over_data,
    Cause.NO_METADATA: _no_metadata,
    Cause.OTHER_DEVICE: _other_device,
    Cause.GROWN: _grown,
    Cause.PEER_DOWN: _peer_down,
    Cause.DOWN: lambda case: (f"{case.pair.wanted.name} is down on both nodes", BRING_UP),
    Cause.LIVELOCK: _livelock,
    Cause.NEVER_SYNCED: _never_synced,
    Cause.NO_GOOD_SIDE: _no_good_side,
    Cause.BY_HAND: _by_hand,
    Cause.BEHIND: _behind,
    Cause.MARKED: _marked,
    Cause.NOT_CONNECTED: _not_connected,
    Cause.PORT_BLOCKED: _port,
    Cause.NETWORK: _network,
    Cause.STALLED: _stalled,
    Cause.RESYNCING: _resyncing,
    Cause.HEALTHY: _healthy,
    Cause.UNKNOWN: _unknown,
}
