"""The rules for what `up` changes beside DRBD: no loss without consent, and no write to a file system that hangs."""

from __future__ import annotations

from collections.abc import Iterable

from states.machines.kept_part import MOUNT_RULE, Difference
from states.model.change import CONSENT_RULE, Change, lacking_consent
from states.model.goal import Goal
from states.model.remedy import APPLY_CONFIG, STATUS, UP, Advice
from states.model.state_enums import Layer
from states.rules.rule_context_and_violation import RuleContext, SafetyRule


def refuse_loss_without_consent(goal: Goal, changes: Iterable[Change]) -> tuple[str, Advice] | None:
    """`--apply-config` agrees to all that cluster.toml says."""
    lacking = [] if goal.apply_config else lacking_consent(changes, goal.agreed)
    if not lacking:
        return None
    advice = Advice("to agree", (*APPLY_CONFIG, "--degraded")) if goal.degraded else Advice("to see all changes", UP)
    return " ".join(one.words for one in lacking).removesuffix("."), advice


def _refuse_write_to_hung_mount(asked: RuleContext) -> tuple[str, Advice] | None:
    """A process that writes there could not be ended, and would keep the file system from being unmounted."""
    mount, advice = asked.step.arguments(Difference).mount, Advice("to see why", STATUS)
    if not mount:
        return None
    if asked.facts.node(asked.step.node).layer(f"mount {mount}").state is not Layer.UP:
        return f"{mount} is not mounted on {asked.step.node}", advice
    frozen = (node.name for node in asked.facts.nodes if node.fencing or any(one.suspended for _, one in node.sides))
    return next(((f"writes on {name} are frozen", advice) for name in frozen), None)


RULES = (
    SafetyRule(MOUNT_RULE, _refuse_write_to_hung_mount),
    SafetyRule(
        CONSENT_RULE, lambda asked: refuse_loss_without_consent(asked.goal, asked.step.arguments(Difference).changes)
    ),
)
