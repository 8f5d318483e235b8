"""The steps that end the doubt about a disk's metadata. The reasons for it are in `states.rules.doubted_disk`."""

from __future__ import annotations

from states.machines.resource_pair import Pair
from states.model.goal import Step
from states.model.step_kinds import Action, SampledArea, Samples
from states.planning.step_safety_gate import step_for_side
from states.rules.doubted_disk import choose_doubt_row, why_doubted


def step_to_end_doubt(pair: Pair) -> Step | None:
    """Return the next step that ends the doubt about a disk. None if no disk is in doubt, or if only a person can end
    the doubt."""
    if (chosen := choose_doubt_row(pair)) is None:
        return None
    row, side, peer = chosen
    words = {"doubted": side.node, "why": why_doubted(pair, side)}
    if row.step is Action.TAKE_SAMPLES:
        kib = min((one.volume.size if one.attached else 0) or one.volume.backing_size or 0 for one in pair.sides)
        return step_for_side(row, peer, pair.wanted, words=words, args=SampledArea(kib * 31 // 32))
    args = Samples(peer.volume.samples) if row.step is Action.COMPARE_SAMPLES else None
    return step_for_side(row, side, pair.wanted, words=words, args=args)
