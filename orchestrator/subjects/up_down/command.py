"""`orchestrate up`, `orchestrate down` and `orchestrate restart`."""

from __future__ import annotations

import json
import sys
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click
from attrs import asdict, frozen

from orchestrator.advice_output import add_current_config_flag, advice_to_json
from orchestrator.cli import completers
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import (
    VERBOSE,
    confirm_or_abort,
    read_config,
    read_config_to_apply,
    require_known_node,
    verbose_option,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.probes.health import verdict_of
from orchestrator.probes.set_up import close_config_with_passwords
from orchestrator.render import (
    make_console,
    print_changes,
    print_wrapped,
)
from orchestrator.render.status import advice_lines, print_lines, screen_lines
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.installation.in_force import REPLACE_FLAG
from orchestrator.subjects.shares.addresses import dns_records
from orchestrator.subjects.up_down.down import take_down
from orchestrator.subjects.up_down.introduction import Introduction
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.plan_up import UpPlan
from orchestrator.subjects.up_down.restart import restart_nodes
from orchestrator.subjects.up_down.up import UpRequest, bring_up
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.last_tests import interrupted_restore_problems
from states.health.resync_summary import running_resyncs
from states.health.serving_summary import ServingState, summarize_serving
from states.model.change import YES_FLAG, Change
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import GoalReached, Refused
from states.model.service_checks import failed_check_advice
from states.model.state_enums import Direction
from states.planning.next_step_advice import next_step
from states.rules.jobs import GIVE_UP_FLAG
from states.rules.stale_copy import RISK_FLAG
from states.subjects.backup.record import JobOnNode
from states.subjects.versions.layout import BackingVolume, describe_conversion
from states.subjects.versions.problems import CONVERT_FLAG

NOTHING_NEW = Introduction({})


@click.command()
@click.option(
    "--apply-config",
    is_flag=True,
    help="Also replace files that somebody else has written on the nodes. Includes --yes.",
)
@click.option("-y", YES_FLAG, is_flag=True, help="Agree to changes that take something away, and do not ask.")
@click.option(
    "--degraded", is_flag=True, help="Continue without a node that is known to be off. See `fence` and `fence-ack`."
)
@click.option(
    RISK_FLAG,
    "risks",
    is_flag=True,
    help="With --degraded: serve from a node that cannot know whether the other one wrote later, and do not ask.",
)
@click.option(
    REPLACE_FLAG, is_flag=True, help="With on_nodes: also replace somebody else's cluster.toml, or a newer release."
)
@click.option(CONVERT_FLAG, is_flag=True, help="For [versions]: put the volumes into thin pools, and do not ask.")
@click.option(GIVE_UP_FLAG, is_flag=True, help="Forget the restores that were interrupted. The files stay as they are.")
@click.option("--no-wait", is_flag=True, help="Return when clients can begin, even if a disk is still being copied.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def up(
    obj: dict[str, Path | None],
    apply_config: bool,
    yes: bool,
    degraded: bool,
    risks: bool,
    replace_config: bool,
    convert_volumes: bool,
    give_up_restores: bool,
    no_wait: bool,
    as_json: bool,
    quiet: bool,
) -> int:
    """Start everything on both nodes, in the right order.

    You can type `up` again at any time: it looks at the nodes first, does only what is missing, and changes nothing if
    everything runs. To see what it would do: `orchestrate plan`.

    After an edit of cluster.toml, it says what has changed. It asks first if clients or you would lose something.

    It says how to open the shares only once. --verbose always says it."""
    if risks and not degraded:
        raise click.UsageError(f"{RISK_FLAG} works only with --degraded")
    read = read_config_to_apply(obj)
    config = read.config
    if read.is_new_pair and close_config_with_passwords(config):  # later, a supervisor may read it as another user
        click.echo(f"{config.path.name} has a password, so other users may no longer read it.", err=True)
    goal = evolve(
        config.build_goal(Direction.UP, apply_config, degraded=degraded),
        risks_old_data=risks,
        replaces_config=replace_config,
        gives_up_restores=give_up_restores,
    )
    with open_invocation(obj, config, quiet=quiet) as typed:
        owner = _OwnerAtTerminal(config, may_ask=not as_json and sys.stdin.isatty(), quiet=quiet)
        outcome, changes = bring_up(typed, UpRequest(goal, not no_wait, convert_volumes, yes, read.kept_folders), owner)
        introduction = NOTHING_NEW if as_json or quiet else _choose_introduction(typed, outcome)
        introduction.record(typed.journal)
    more: dict[str, Any] = {"changes": [one.words for one in changes]} if changes else {}
    more |= {"dns_records": records} if (records := [asdict(one) for one in dns_records(config)]) else {}
    if changes and not (as_json or quiet or read.is_new_pair or _is_verbose()):
        _print_changes(config, outcome, changes, introduction.tasks)
    else:
        print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet, introduction=introduction, more=more)
    return 0


def _choose_introduction(typed: Invocation, outcome: RunOutcome) -> Introduction:
    """Return what `up` explains at its end: all with --verbose, and otherwise what is new after a change of the pair."""
    goal = typed.config.build_goal(Direction.UP)
    if summarize_serving(goal, outcome.facts).answer is not ServingState.YES:
        return NOTHING_NEW
    whole = Introduction.of_pair(typed.config, outcome.facts)
    if _is_verbose():
        return whole
    has_only_repaired = goal.on_nodes and not typed.screen.has_shown_installation
    return whole.news(typed.journal) if outcome.sent and not has_only_repaired else NOTHING_NEW


def _is_verbose() -> bool:
    return bool(click.get_current_context().meta.get(VERBOSE))


def _print_changes(config: Config, outcome: RunOutcome, changes: Sequence[Change], tasks: list[str]) -> None:
    """Print what has changed, and then only what is wrong or left to do."""
    for warning in outcome.reached.warnings:
        print_wrapped(make_console(sys.stderr), f"warning: {warning}")
    print_changes(changes, sys.stdout)
    goal, facts = config.build_goal(Direction.UP), outcome.facts
    is_served = summarize_serving(goal, facts).answer is ServingState.YES
    if tasks or not is_served or next_step(goal, facts) or _has_problems(facts):
        _print_verdict(config, facts, tasks, only_wrong=True)


def _has_problems(facts: ClusterFacts) -> bool:
    problems = (*rehearsal_problems(facts), *interrupted_restore_problems(facts))
    return bool(problems) or failed_check_advice(facts) is not None


@frozen
class _OwnerAtTerminal:
    """See `Owner`."""

    config: Config
    may_ask: bool
    quiet: bool

    def accepts_old_data(self, refused: Refused) -> bool:
        """Raises UserDeclinedError if the answer is no."""
        if self.may_ask:
            advice, risky = refused.advice, refused.advice.otherwise or refused.advice
            safe = f"\nThe safe choice: {advice.first.words}." if advice.first is not None else ""
            print_wrapped(make_console(sys.stderr), f"{refused.evidence}.\n{risky.cost}.{safe}")
            confirm_or_abort("Serve from this copy anyway?")
        return self.may_ask

    def agrees_to(self, changes: Sequence[Change]) -> bool:
        """Raises UserDeclinedError if the answer is no."""
        if self.may_ask:
            print_changes(changes, sys.stderr, marks_losses=True)
            confirm_or_abort("Make these changes?")
        return self.may_ask

    async def wait_for(self, look: Callable[[], Awaitable[UpPlan]]) -> UpPlan:
        return await run_with_busy_notice("looking at the nodes", look, quiet=self.quiet or not sys.stderr.isatty())

    def agrees_to_conversion(self, volumes: list[BackingVolume]) -> bool:
        lines = ("Versions need thin volumes.", *map(describe_conversion, volumes), "That cannot be undone. Go on?")
        return self.may_ask and click.confirm("\n".join(lines), err=True)

    def watch_restore(self) -> AbstractContextManager[Callable[[JobOnNode], None]]:
        from orchestrator.subjects.backup.command import MAY_LEAVE_RESTORE, job_progress

        introduction = f"Restoring the backup of {self.config.backup.restore}.\n{MAY_LEAVE_RESTORE}"
        return job_progress(introduction, quiet=self.quiet)


@click.command()
@click.option(
    "--node",
    "only",
    metavar="NODE",
    shell_complete=completers.complete_node_names,
    help="Stop only this node. The other one keeps serving.",
)
@click.option(
    "--degraded", is_flag=True, help="Continue without a node that is known to be off. See `fence` and `fence-ack`."
)
@click.option("-y", YES_FLAG, is_flag=True, help="With --node: do not ask if the other node cannot serve.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def down(obj: dict[str, Path | None], only: str | None, degraded: bool, yes: bool, as_json: bool, quiet: bool) -> int:
    """Stop everything on both nodes, in the right order: the shares first, DRBD last. Your data stay as they are.

    What `down` has stopped stays down until `orchestrate up`, even under a supervisor."""
    config = read_config(obj)
    node = require_known_node(config, only) if only else None

    def confirm() -> None:
        """A script may be switching the node off for a reason, so only a person is asked."""
        if sys.stdin.isatty() and not (yes or as_json or quiet):
            confirm_or_abort(f"Stop {node} anyway? Clients then wait until you type `orchestrate up`.")

    with open_invocation(obj, config, quiet=quiet) as typed:
        outcome = anyio.run(partial(take_down, typed, node, degraded=degraded, confirm=confirm))
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


@click.command()
@click.option(
    "--rolling",
    is_flag=True,
    required=True,
    help="Restart one node after the other. Required, because there is no other way.",
)
@click.option("--reboot", is_flag=True, help="Also reboot each node.")
@click.option("--json", "as_json", is_flag=True, help="Print the outcome as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def restart(obj: dict[str, Path | None], rolling: bool, reboot: bool, as_json: bool, quiet: bool) -> int:
    """Restart one node after the other, while the other one serves.

    The next node is stopped only when the one before is up again and its data are UpToDate."""
    config = read_config(obj)
    with open_invocation(obj, config, quiet=quiet) as typed:
        outcome = restart_nodes(typed, reboot=reboot)
    print_run_outcome(config, *outcome, as_json=as_json, quiet=quiet)
    return 0


def print_run_outcome(
    config: Config,
    reached: GoalReached,
    facts: ClusterFacts,
    sent: int,
    *,
    as_json: bool,
    quiet: bool,
    introduction: Introduction = NOTHING_NEW,
    more: Mapping[str, Any] | None = None,
) -> None:
    """Print the outcome of a run. Of a file server that was introduced before, only what is wrong is printed.
    `more`: further keys of the JSON."""
    copying = list(running_resyncs(config.build_goal(Direction.UP), facts))
    if as_json:
        document: dict[str, Any] = {"reached": True, "steps_sent": sent, "warnings": list(reached.warnings)}
        document["advice"] = advice_to_json(next_step(config.build_goal(Direction.UP), facts), config.path)
        click.echo(json.dumps(document | ({"copying": copying} if copying else {}) | dict(more or {})))
        return
    for warning in reached.warnings:
        print_wrapped(make_console(sys.stderr), f"warning: {warning}")
    if quiet:
        return
    if not sent and not copying and not _has_problems(facts):
        click.echo(f"Nothing to do: everything {'runs' if reached.warnings else 'is as it should be'}.")
    _print_verdict(config, facts, introduction.lines, only_wrong=bool(config.above_drbd) and not introduction.is_first)


def _print_verdict(config: Config, facts: ClusterFacts, between: Iterable[str], *, only_wrong: bool) -> None:
    """`between`: lines that come before the next step."""
    verdict = verdict_of(config, facts)
    lines = screen_lines(config, facts, verdict, standing=None if only_wrong else ())
    print_lines(lines[: len(lines) - len(advice_lines(verdict))], sys.stdout)
    sys.stdout.writelines(f"{add_current_config_flag(line)}\n" for line in between)
    print_lines(advice_lines(verdict), sys.stdout)
