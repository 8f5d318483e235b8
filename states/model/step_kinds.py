"""The kinds of steps of DRBD itself and of layers. An ability or an arbiter defines its own in its `steps.py`."""

from __future__ import annotations

from attrs import frozen

from states.model import step_effects as effects
from states.model.state_enums import (
    Layer,
)
from states.model.step_definition import (
    DISK,
    ITSELF,
    NONE,
    ONE,
    RESOURCE,
    Purpose,
    StepKind,
)


@frozen
class SampledArea:
    """How far both disks hold the same data. That ends before DRBD's metadata."""

    kib: int


@frozen
class NamedDisk:
    """A backing disk as cluster.toml names it."""

    path: str


@frozen
class Samples:
    """The samples of the other node's disk, as its look has them."""

    text: str


class Action:
    """The kinds that every pair needs. Their calls are in `orchestrator/drbd/steps.py`."""

    START_LAYER = StepKind(
        "start-layer",
        60,
        NONE,
        ITSELF,
        rules=("keep-definition", "no-discarding-config", "secret-fits", "quorum-unsupported", "layer-needs-lower"),
        effect=effects.after_layer_start,
        history_words=("started {about} on {node}", "start {about} on {node}"),
    )
    STOP_LAYER = StepKind(
        "stop-layer",
        60,
        NONE,
        ITSELF,
        stops=True,
        effect=lambda planned: effects.with_layer_state(planned.facts, planned.step, Layer.DOWN),
        history_words=("stopped {about} on {node}", "stop {about} on {node}"),
    )
    # it initialises the bitmap of the whole device, as DISTRUST does
    CREATE_METADATA = StepKind(
        "create-metadata",
        300,
        ONE,
        destructive=True,
        manager_only=True,
        works_on=DISK,
        rules=(
            "same-sector-size",
            "no-create-md",
            "no-lvm-under-drbd",
            "new-disk-fits",
            "first-copy-keeps-data",
            "dual-primary-gate",
        ),
        pair_effect=effects.after_create_metadata,
    )
    # it applies the activity log
    ATTACH = StepKind(
        "attach",
        120,
        ONE,
        works_on=DISK,
        rules=(
            "metadata-fits-drbd",
            "look-before-connect",
            "no-lvm-under-drbd",
            "backing-touched",
            "same-settings",
            "no-auto-discard",
            "new-disk-new-metadata",
            "node-is-leaving",
        ),
        pair_effect=effects.after_attach,
        history_words=("attached the disk of {about} on {node}", "attach the disk of {about} on {node}"),
    )
    CONNECT = StepKind(
        "connect",
        30,
        rules=(
            "look-before-connect",
            "backing-touched",
            "same-settings",
            "no-auto-discard",
            "first-copy-keeps-data",
            "unknown-is-not-down",
            "node-is-leaving",
        ),
        connects=True,
        pair_effect=effects.after_connect,
        history_words=("connected {about} on {node}", "connect {about} on {node}"),
    )
    FORCE_PRIMARY = StepKind(
        "force-primary",
        60,
        destructive=True,
        manager_only=True,
        works_on=DISK,
        rules=("no-force-primary", "first-copy-keeps-data", "dual-primary-gate", "unknown-is-not-down"),
        effect=effects.layers_after_promote,
        pair_effect=effects.after_force_primary,
    )
    CLEAR_BITMAP = StepKind(
        "clear-bitmap",
        120,
        ONE,
        destructive=True,
        manager_only=True,
        works_on=DISK,
        rules=("no-force-primary", "skip-only-zeros", "dual-primary-gate", "unknown-is-not-down"),
        pair_effect=effects.after_clear_bitmap,
    )
    PROMOTE = StepKind(
        "promote",
        60,
        hands_over=True,
        manager_only=True,
        rules=(
            "one-node-file-system",
            "backing-touched",
            "new-disk-new-metadata",
            "same-settings",
            "no-auto-discard",
            "tie-breaker-is-primary",
            "promote-up-to-date",
            "dual-primary-gate",
            "unknown-is-not-down",
            "promote-after-return",
            "one-disk-needs-ticket",
            "node-is-leaving",
        ),
        effect=effects.layers_after_promote,
        pair_effect=effects.after_promote,
        history_words=("made {node} Primary of {about}", "make {node} Primary of {about}"),
    )
    DEMOTE = StepKind(
        "demote",
        60,
        hands_over=True,
        rules=("never-stop-the-only-good", "stop-from-top", "only-older-steps-down"),
        stops=True,
        demotes=True,
        pair_effect=effects.after_demote,
        history_words=("made {node} Secondary of {about}", "make {node} Secondary of {about}"),
    )
    TAKE_DOWN = StepKind(
        "take-down",
        120,
        rules=("never-stop-the-only-good", "stop-from-top", "unknown-is-not-down"),
        stops=True,
        pair_effect=effects.after_take_down,
    )
    # DRBD asks the fence-peer handler first
    PROMOTE_ALONE = StepKind(
        "promote-alone",
        120,
        hands_over=True,
        manager_only=True,
        rules=(
            "backing-touched",
            "new-disk-new-metadata",
            "guards-in-force",
            "tie-breaker-is-primary",
            "no-start-alone-on-stale",
            "alone-needs-fenced-peer",
            "no-start-alone-unsure",
            "node-is-leaving",
        ),
        effect=effects.layers_after_promote,
        pair_effect=effects.after_promote_alone,
        history_words=("made {node} Primary of {about}", "make {node} Primary of {about}"),
    )
    RELEASE = StepKind(
        "release-backing",
        60,
        ONE,
        rules=("only-unused-volumes",),
        effect=effects.layers_after_release,
        pair_effect=effects.after_backing_disk_release,
    )
    NOTE_USE = StepKind(
        "note-use", 30, ONE, pair_effect=effects.after_recording_disk_use, plain_name="record that the disk was used"
    )
    DISTRUST = StepKind(
        "distrust",
        300,
        ONE,
        destructive=True,
        works_on=DISK,
        rules=("metadata-fits-drbd", "peer-has-all"),
        pair_effect=effects.after_invalidate,
        plain_name="mark the copy as unusable",
    )
    TAKE_SAMPLES = StepKind(
        "take-samples", 120, ONE, RESOURCE, takes=SampledArea, pair_effect=effects.after_taking_samples
    )
    COMPARE_SAMPLES = StepKind(
        "compare-samples",
        120,
        ONE,
        RESOURCE,
        takes=Samples,
        pair_effect=effects.after_comparing_samples,
        purpose=Purpose.COMPARE,
    )
    OUTDATE = StepKind("outdate", 30, only_records=True, pair_effect=effects.after_outdate)
    NOTE_ALONE = StepKind(
        "note-alone",
        30,
        pair_effect=effects.after_recording_lone_primary,
        plain_name="record that its copy is the newest",
        history_words=("recorded that {node} has the newest {about}", "record that {node} has the newest {about}"),
    )
    # only to start it
    VERIFY = StepKind("verify", 30, rules=("unknown-is-not-down", "verify-at-rest"), exempt_from=("other-manager",))
