"""The steps that move a pair from profile `rhcs` to `modern`, as data. A person carries them out, and no program does.
Pure.

Both nodes stop together, because cman's and corosync's nodes do not see each other's locks: the two clusters must never
mount one GFS2. The second node stays unchanged and switched off. Until the first one serves, it is the way back.

Sources: lvmlockd(8) of LVM 2.03 (a clustered group becomes a shared one while no volume is active); DRBD 8.4's
drbd_md_read (it reads 8.3's metadata, once `apply-al` has read the activity log); tunegfs2(8).
"""

from __future__ import annotations

from enum import Enum
from itertools import product

from attrs import asdict, evolve, field, frozen

from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import Refused, RunLedger, WantedResource
from states.model.state_enums import DiskState

TARGET_PROFILES = ("modern",)
"""Profiles a pair can be moved to."""


class MigrationStepNodes(Enum):
    """Which nodes a step is about."""

    HERE = "here"  # the machine where orchestrate is typed
    BOTH = "both"
    FIRST = "first"  # moved first; serves alone for a while
    SECOND = "second"  # the way back, until the first one serves


class ServingDuringStep(Enum):
    """Which nodes serve while a step is carried out."""

    NOTHING = "both serve"
    ALL = "none serves"
    SPARE = "one serves"


@frozen
class ComponentReplacement:
    """One part of the old system, what replaces it, and how."""

    was: str
    becomes: str
    by: str


@frozen
class MigrationStep:
    """One step of the move. `needs`: names of earlier steps. `lasts`: how long it takes, in words. `back`: how to undo
    it.

    `typed`: lines that a person types. Fields of Site are filled in. A line with {verified}, {first_disk},
    {second_disk}, {vg} or {mount} is repeated for each value, and a step without lines is left out. `stops`, `starts`:
    layers of the two profiles, in order; `drbd` stands for the resources, `supervise` for the supervisor. `no_return`:
    from here on, going back loses data.
    """

    name: str
    where: MigrationStepNodes
    serving: ServingDuringStep
    needs: tuple[str, ...]
    what: str
    lasts: str
    back: str
    typed: tuple[str, ...]
    stops: tuple[str, ...] = ()
    starts: tuple[str, ...] = ()
    no_return: bool = False


@frozen
class MigrationParameters:
    """What the steps need to know of a cluster.toml. `old`, `new`: names of that file before and after the move.

    `volumes`: (volume group, mount point) of each file system. `disks`: of each resource, on the first and on the
    second node. `first_ssh`, `second_ssh`: USER@ADDRESS. `verified`: resources that `verify` can compare. `services`:
    how many layers of a node stop. `name`: what clients call the pair, or "".
    """

    first: str
    second: str
    first_ssh: str
    second_ssh: str
    resources: tuple[str, ...]
    volumes: tuple[tuple[str, str], ...]
    disks: tuple[tuple[str, str], ...]
    verified: tuple[str, ...] = ()
    services: int = 0
    old: str = "cluster.toml"
    new: str = "modern.toml"
    known_hosts: str = "~/.ssh/known_hosts"
    name: str = ""


DNS_NAME_COMPONENT = "the name in DNS"

CHANGES = (
    #      was, becomes, how
    ComponentReplacement(
        "DRBD 8.3", "DRBD 8.4", "it reads the metadata of 8.3: never type `create-md`. `up` writes a new resource file"
    ),
    ComponentReplacement(
        "cman, cluster.conf",
        "corosync, corosync.conf, authkey",
        "`up` writes them from the new cluster.toml. Keep the cluster's name, because the label of each GFS2 contains "
        "it",
    ),
    ComponentReplacement(
        "fenced", "dlm_controld", "uses the same [node.NAME.fence]. By hand: `orchestrate fence-ack NODE`, as before"
    ),
    ComponentReplacement(
        "clvmd, locking_type 3",
        "lvmlockd, a shared volume group",
        "`vgchange --lock-type`, while no volume is active. lvmlocal.conf replaces the lines in lvm.conf",
    ),
    ComponentReplacement(
        "GFS2",
        "the same GFS2",
        "nothing to do. For another cluster name: `tunegfs2 -o locktable=NEW:FS DEVICE`, mounted nowhere",
    ),
    ComponentReplacement("rgmanager", "gone", "`orchestrate supervise` restarts services instead"),
    ComponentReplacement(
        "Samba", "Samba", "`up` writes a new smb.conf. Copy users and passwords yourself. `ctdb` is possible later"
    ),
    ComponentReplacement("init scripts, chkconfig", "systemd units", "`up` takes them out of the boot, as before"),
    ComponentReplacement(
        "iptables rules",
        "the new system's packet filter",
        "`up` opens it for the other node. `check` names what it blocks",
    ),
    ComponentReplacement("/etc/hosts for cman", "addresses in corosync.conf", "nothing to do"),
    ComponentReplacement(
        DNS_NAME_COMPONENT,
        "the same",
        "not updated until `supervise` runs again. Until then it also leads to the node that does not serve",
    ),
    ComponentReplacement(
        "legacy = true (SSH)", "gone", "remove it from the new cluster.toml. The nodes have new host keys"
    ),
)

DRBD = ("config", "module", "boot", "port", "drbd")
LAYERS_BELOW_VG = ("packages", "files", "authkey", "corosync", "dlm", "lvmlockd")
LAYERS_ABOVE_VG = ("lockspace", "lv", "active", "gfs2", "mount", "extended", "grown", "samba")

LOOK_AGAIN = ("orchestrate -c {new} status", "orchestrate -c {new} check")
UNDO_BY_OLD_SECOND_NODE = (
    "switch {first} off and {second} on, then: `orchestrate -c {old} fence-ack {first}`, `orchestrate -c {old} up "
    "--degraded`. Nothing is lost"
)
UNDO_WITHOUT_JOURNAL = (
    "the same, but first put the journal aside, because {first} was Primary (rule no-start-alone-on-stale)"
)
NO_UNDO = "none"
NOTHING_TO_UNDO = "nothing to undo"

STEPS = (
    MigrationStep(
        "look",
        MigrationStepNodes.BOTH,
        ServingDuringStep.NOTHING,
        (),
        what="check that both sides are UpToDate, and that nothing is dangerous",
        lasts="a moment",
        back=NOTHING_TO_UNDO,
        typed=("orchestrate -c {old} status", "orchestrate -c {old} check"),
    ),
    MigrationStep(
        "compare",
        MigrationStepNodes.BOTH,
        ServingDuringStep.NOTHING,
        ("look",),
        what="compare every block, because later only one side has the data for a while",
        lasts="reading both disks",
        back=NOTHING_TO_UNDO,
        typed=("orchestrate -c {old} verify {verified}",),
    ),
    MigrationStep(
        "copy",
        MigrationStepNodes.HERE,
        ServingDuringStep.NOTHING,
        ("look",),
        what="copy the files to a disk outside this cluster",
        lasts="reading every file",
        back=NOTHING_TO_UNDO,
        typed=("rsync -aHAX {first_ssh}:{mount}/ ELSEWHERE{mount}/",),
    ),
    MigrationStep(
        "describe",
        MigrationStepNodes.HERE,
        ServingDuringStep.NOTHING,
        (),
        what='write the new cluster.toml: profile = "modern", no legacy. Names, disks, ports and volumes stay',
        lasts="editing a file",
        back="remove {new}",
        typed=(
            "cp {old} {new}   # then edit it",
            "orchestrate -c {new} plan --to modern --offline   # says: nothing to move",
        ),
    ),
    MigrationStep(
        "unwatch",
        MigrationStepNodes.HERE,
        ServingDuringStep.NOTHING,
        ("compare", "copy", "describe"),
        what="stop `supervise`, if it runs, so that it repairs nothing meanwhile",
        lasts="a moment",
        back="systemctl start orchestrate",
        typed=("systemctl stop orchestrate",),
        stops=("supervise",),
    ),
    MigrationStep(
        "down",
        MigrationStepNodes.BOTH,
        ServingDuringStep.ALL,
        ("look", "unwatch"),
        what="stop everything on both nodes, because two clusters must never mount one GFS2",
        lasts="stopping {services} layers on each node",
        back="orchestrate -c {old} up",
        typed=("orchestrate -c {old} down",),
        stops=("rgmanager", "samba", "mount", "active", "clvmd", "drbd", "fenced", "cman"),
    ),
    MigrationStep(
        "keep",
        MigrationStepNodes.SECOND,
        ServingDuringStep.ALL,
        ("down",),
        what="switch {second} off and leave it unchanged, because it is the way back",
        lasts="a shutdown",
        back="switch {second} on, then: `orchestrate -c {old} up`",
        typed=("ssh {second_ssh} poweroff",),
    ),
    MigrationStep(
        "install-first",
        MigrationStepNodes.FIRST,
        ServingDuringStep.ALL,
        ("describe", "keep"),
        what="install the new system on {first}",
        back=UNDO_BY_OLD_SECOND_NODE,
        lasts="an installation; or one restart, if the new system is on another disk already",
        typed=(
            "# the system's disk only: the installer must not touch {first_disk}",
            "ssh-keygen -f {known_hosts} -R {first_address}   # it has a new host key",
            "ssh {first_ssh} lsblk {first_disk}   # as large as before, and nothing on it",
        ),
    ),
    MigrationStep(
        "start-first",
        MigrationStepNodes.FIRST,
        ServingDuringStep.ALL,
        ("install-first",),
        what=(
            "start DRBD 8.4, corosync, dlm and lvmlockd on {first} alone. `up` ends there, because the volume group "
            "is still clvmd's"
        ),
        lasts="starting the layers below LVM; nothing is copied",
        back=UNDO_WITHOUT_JOURNAL,
        typed=("orchestrate -c {new} fence-ack {second}", "orchestrate -c {new} up --degraded"),
        starts=(*DRBD, *LAYERS_BELOW_VG),
    ),
    MigrationStep(
        "convert",
        MigrationStepNodes.FIRST,
        ServingDuringStep.ALL,
        ("start-first",),
        what="make clvmd's volume group a shared one. No node may use it, and {second} has to be off",
        lasts="writing LVM's metadata twice",
        back=UNDO_WITHOUT_JOURNAL,
        typed=(
            "ssh {first_ssh} vgchange --lock-type none --lock-opt force {vg}",
            "ssh {first_ssh} vgchange --lock-type dlm {vg}",
        ),
        starts=("vg",),
    ),
    MigrationStep(
        "serve",
        MigrationStepNodes.FIRST,
        ServingDuringStep.ALL,
        ("convert",),
        what="mount and serve from {first} alone. {second}'s old system must not serve again",
        lasts="starting the layers from LVM up",
        back=NO_UNDO + ": new files are on {first} only",
        typed=("orchestrate -c {new} up --degraded",),
        starts=LAYERS_ABOVE_VG,
        no_return=True,
    ),
    MigrationStep(
        "try",
        MigrationStepNodes.FIRST,
        ServingDuringStep.SPARE,
        ("serve",),
        what="read and write a file through each share, as a client",
        lasts="your choice. The longer, the more is copied later",
        back="as before, but what was written since {first} serves is lost",
        typed=LOOK_AGAIN,
    ),
    MigrationStep(
        "install-second",
        MigrationStepNodes.SECOND,
        ServingDuringStep.SPARE,
        ("try",),
        what="install the new system on {second}",
        lasts="an installation",
        back=NO_UNDO,
        typed=(
            "# the system's disk only: the installer must not touch {second_disk}",
            "ssh-keygen -f {known_hosts} -R {second_address}   # it has a new host key",
            "ssh {second_ssh} lsblk {second_disk}   # as large as before, and nothing on it",
        ),
    ),
    MigrationStep(
        "join",
        MigrationStepNodes.SECOND,
        ServingDuringStep.SPARE,
        ("install-second",),
        what="start {second}: it connects, is copied to, and then serves",
        back=NO_UNDO,
        lasts="copying what was written since {first} serves",
        typed=("orchestrate -c {new} plan   # if it shows `create metadata`, stop here", "orchestrate -c {new} up"),
        starts=(*DRBD, *LAYERS_BELOW_VG, "vg", *LAYERS_ABOVE_VG),
    ),
    MigrationStep(
        "compare-again",
        MigrationStepNodes.BOTH,
        ServingDuringStep.NOTHING,
        ("join",),
        what="compare every block once more",
        lasts="reading both disks",
        back=NO_UNDO,
        typed=("orchestrate -c {new} verify {verified}",),
    ),
    MigrationStep(
        "watch",
        MigrationStepNodes.HERE,
        ServingDuringStep.NOTHING,
        ("join",),
        what="replace the old cluster.toml, also where `supervise` runs",
        lasts="a moment",
        back=NO_UNDO,
        typed=("mv {old} {old}.rhcs; mv {new} {old}", "systemctl start orchestrate"),
        starts=("supervise",),
    ),
)
"""In an order in which they may be typed."""


@frozen
class MigrationPlan:
    """The move of one pair. `outage_steps`: the first and the last step during which no node serves, counted from 1."""

    steps: tuple[MigrationStep, ...]
    changes: tuple[ComponentReplacement, ...] = CHANGES
    notes: tuple[str, ...] = ()
    outage_steps: tuple[int, int] = field(default=(0, 0))


def plan_migration(site: MigrationParameters) -> MigrationPlan:
    """The steps for this pair, with its names in them."""
    filled = [_fill_step_templates(step, site) for step in STEPS]
    left_out = {step.name: step.needs for step in filled if not step.typed}
    steps = tuple(
        evolve(step, needs=_needs_without_skipped_steps(step.needs, left_out)) for step in filled if step.typed
    )
    numbers = [number for number, step in enumerate(steps, 1) if step.serving is ServingDuringStep.ALL]
    changes = tuple(one for one in CHANGES if site.name or one.was != DNS_NAME_COMPONENT)
    return MigrationPlan(steps, changes, _migration_caveats(site), (numbers[0], numbers[-1]))


def _needs_without_skipped_steps(needs: tuple[str, ...], left_out: dict[str, tuple[str, ...]]) -> tuple[str, ...]:
    """Leave steps out. A step that needed one of them now needs what that one needed."""
    return tuple(
        dict.fromkeys(
            one
            for name in needs
            for one in (_needs_without_skipped_steps(left_out[name], left_out) if name in left_out else (name,))
        )
    )


def _migration_caveats(site: MigrationParameters) -> tuple[str, ...]:
    blind = [name for name in site.resources if name not in site.verified]
    notes = [
        "both nodes have to stop, because cman's and corosync's nodes do not see each other's locks and would damage "
        "the GFS2",
        "this move was not tried on real systems, so it is not known how long clients wait. No data is copied in that "
        "time",
        "DRBD 8.3 and 8.4 never connect to each other during this move",
    ]
    if blind:
        notes.append(f"{', '.join(blind)} cannot be compared before and after, because {site.old} has no verify_alg")
    return tuple(notes)


def _fill_step_templates(step: MigrationStep, site: MigrationParameters) -> MigrationStep:
    typed = tuple(line for pattern in step.typed for line in _expand_command_template(pattern, site))
    return evolve(
        step,
        what=_fill_text_template(step.what, site),
        lasts=_fill_text_template(step.lasts, site),
        back=_fill_text_template(step.back, site),
        typed=typed,
    )


def _fill_text_template(pattern: str, site: MigrationParameters) -> str:
    addresses = {f"{key}_address": getattr(site, f"{key}_ssh").rpartition("@")[2] for key in ("first", "second")}
    return pattern.format(**asdict(site, recurse=False), **addresses)


def _expand_command_template(pattern: str, site: MigrationParameters) -> list[str]:
    """The pattern, once for each value of the fields in it. No line if a field has no value."""
    each = {
        "verified": site.verified,
        "first_disk": tuple(one for one, _ in site.disks),
        "second_disk": tuple(other for _, other in site.disks),
        "vg": tuple(dict.fromkeys(vg for vg, _ in site.volumes)),
        "mount": tuple(mount for _, mount in site.volumes),
    }
    used = [key for key in each if f"{{{key}}}" in pattern]
    found = []
    for values in product(*(each[key] for key in used)):
        line = pattern
        for key, value in zip(used, values, strict=True):
            line = line.replace(f"{{{key}}}", value)
        found.append(_fill_text_template(line, site))
    return found


def refuse_unless_in_sync(facts: ClusterFacts, resources: tuple[WantedResource, ...]) -> Refused | None:
    """Why the move must not begin now, or None. Only nodes that were seen count."""
    for wanted in resources:
        pair = worst_pair(facts, wanted, RunLedger())
        seen = [side for side in pair.sides if facts.node(side.node).reachable]
        bad = [
            f"{side.node} is {side.disk.value}{'' if side.connected else ', not connected'}"
            for side in seen
            if side.disk is not DiskState.UP_TO_DATE or not side.connected
        ]
        if bad:
            return Refused(
                "move-from-whole",
                f"move {wanted.name} to the modern stack",
                "; ".join(bad),
                "wait until both sides are connected and UpToDate. To start them: orchestrate up",
            )
    return None
