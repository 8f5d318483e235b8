"""`orchestrate recover-splitbrain`: shows the evidence, asks for a victim, saves its changes, discards them, and starts
the pair again."""

from __future__ import annotations

import json
import sys
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click

from orchestrator.cli import completers
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import (
    connect_and_look_at_nodes,
    connect_to_nodes,
    journal_path,
    new_holder_and_run_id,
    read_config,
    require_known_node,
    require_known_resource,
    verbose_option,
    wall_clock,
)
from orchestrator.cli.invocation import carry_out_job, open_invocation
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.run.journal import Journal
from orchestrator.subjects.splitbrain.archive import free_bytes
from orchestrator.subjects.splitbrain.archive_room import (
    ArchiveRoom,
)
from orchestrator.subjects.splitbrain.assess import assess_resources, assessment_as_json
from orchestrator.subjects.splitbrain.carry_out import (
    SaveOptions,
)
from orchestrator.subjects.splitbrain.discard_consent import refuse_if_split_unknown, withdraw_victim
from orchestrator.subjects.splitbrain.file_changes import FileReport
from orchestrator.subjects.splitbrain.losses import path_for_users
from orchestrator.subjects.splitbrain.print_file_report import print_file_table
from orchestrator.subjects.splitbrain.print_plan import describe_served, print_split_brain_assessment
from orchestrator.subjects.splitbrain.recover import RecoveryRequest, list_differing_files, recover
from orchestrator.subjects.splitbrain.report import archive_folder_name, how_to_get_files_back
from orchestrator.subjects.up_down.command import print_run_outcome
from states.diagnosis import diagnose_without_evidence
from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger
from states.model.size_format import format_size
from states.model.state_enums import Direction
from states.rules.config_safety_rules import refuse_unsupported_definition
from states.subjects.splitbrain.assessment import SplitBrainAssessment, goal_for_single_resource


@click.command(name="recover-splitbrain")
@click.argument("resource", required=False, shell_complete=completers.complete_resource_names)
@click.option("--all", "every", is_flag=True, help="Repair every resource that has a split brain.")
@click.option(
    "--plan", "only_plan", is_flag=True, help="Show what happened, and what each choice would lose. Changes nothing."
)
@click.option(
    "--victim",
    metavar="NODE",
    shell_complete=completers.complete_node_names,
    help="The node whose changes are saved and then discarded.",
)
@click.option(
    "--shown",
    metavar="TOKEN",
    help="The token that --plan printed. It makes sure that nothing has changed since you looked.",
)
@click.option(
    "--forget", is_flag=True, help="Withdraw the choice of --victim. Possible until its changes are discarded."
)
@click.option(
    "--archive",
    type=click.Path(path_type=Path, file_okay=False),
    help="The folder for archives. Default: beside the journal.",
)
@click.option(
    "--no-save",
    metavar="REASON",
    default="",
    help="Discard the changes without saving them. They are lost. The reason goes into the report.",
)
@click.option(
    "--no-image",
    is_flag=True,
    help="Read only the changed blocks. Later only files can be "
    "restored, and not the whole disk. If the files cannot be read, only the changed blocks are saved.",
)
@click.option(
    "--read-all",
    is_flag=True,
    help="Read a disk above 64 GiB to its end, too, so that `splitbrain restore` can check every block. Takes hours.",
)
@click.option(
    "--changed-parts",
    is_flag=True,
    help="Of files of 5 GiB or more, save only the parts that differ. To get such a file back, you need a copy of "
    "the survivor's file from before the recovery.",
)
@click.option("--apply-config", is_flag=True, help="Also change files on the nodes that differ from cluster.toml.")
@click.option("--json", "as_json", is_flag=True, help="Print the assessment, or the outcome, as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@verbose_option
@click.pass_obj
def recover_splitbrain(
    obj: dict[str, Path | None],
    resource: str | None,
    every: bool,
    only_plan: bool,
    victim: str | None,
    shown: str | None,
    forget: bool,
    archive: Path | None,
    no_save: str,
    no_image: bool,
    read_all: bool,
    changed_parts: bool,
    apply_config: bool,
    as_json: bool,
    quiet: bool,
) -> int:
    """Repair a split brain of RESOURCE, after both nodes have changed their data on their own.

    First look at the choices: `orchestrate recover-splitbrain RESOURCE --plan`. Then name the victim: the node whose
    changes are given up. They are saved in an archive, and the archive is checked. Then the victim gets the data of the
    other node, which serves all the while. If a node has changed nothing, no --victim is needed. Afterwards,
    `orchestrate splitbrain put-back` puts the saved files back.

    If the command is interrupted, type it again: it continues."""
    if forget and (only_plan or victim or shown):
        raise click.UsageError("--forget cannot be combined with --plan, --victim or --shown")
    if read_all and no_image:
        raise click.UsageError("--read-all cannot be combined with --no-image")
    config = read_config(obj)
    folder = (archive or journal_path(config).parent / "archives").absolute()
    saving = SaveOptions(folder, no_save, not no_image, read_all, changed_parts)
    names = _selected_resources(config, resource, every, victim)
    if forget:
        return _withdraw_victim_choices(obj, config, names, as_json=as_json, quiet=quiet)
    look = partial(_read_goal_and_facts, config, names, apply_config, every=every, quiet=quiet)
    if only_plan:
        whole, facts = look()
        found = assess_resources(whole, facts, names, config.nodes_with_fence_agent)
        undecided = tuple(one for one in found if one.split and one.agreed is None and one.harmless is None)
        compare = partial(list_differing_files, goal=whole, facts=facts, found=undecided)
        notice = f"comparing the files of {' and '.join(one.resource for one in undecided)} on both nodes"
        files = carry_out_job(obj, config, compare, notice=notice, quiet=quiet) if undecided else {}
        return _show_and_record_assessments(config, whole, facts, found, files, saving, as_json=as_json)
    with open_invocation(obj, config, quiet=quiet) as typed:
        recovered, consents = recover(typed, RecoveryRequest(names, victim, shown, saving, every), look)
    if consents or as_json:
        reached, facts = recovered.reached, recovered.facts
        print_run_outcome(config, reached, facts, recovered.steps_sent, as_json=as_json, quiet=quiet)
    for consent in () if as_json or quiet else consents:
        click.echo(how_to_get_files_back(consent.victim, saving.folder / archive_folder_name(consent)), nl=False)
    return 0


def _withdraw_victim_choices(
    obj: dict[str, Path | None], config: Config, names: tuple[str, ...], *, as_json: bool, quiet: bool
) -> int:
    """Withdraw the chosen victim of each resource."""

    async def withdraw_for_resource(resource: str) -> tuple[str, ...]:
        with screen:
            async with connect_to_nodes(config) as remote:
                return await withdraw_victim(
                    remote,
                    journal,
                    config.build_goal(Direction.UP),
                    config.wanted_resource_state(resource),
                    *new_holder_and_run_id(),
                    screen,
                )

    with open_invocation(obj, config, quiet=quiet) as typed:
        journal, screen = typed.journal, typed.screen
        withdrawn = {name: anyio.run(withdraw_for_resource, name) for name in names}
        for name, nodes in withdrawn.items():
            named = " and ".join(nodes)
            screen.show_message(
                f"{name}: {named} is no longer the victim. To choose again: `orchestrate recover-splitbrain {name} "
                "--plan`"
                if named
                else f"{name}: no victim was chosen, so there is nothing to withdraw."
            )
    if as_json:
        click.echo(json.dumps([{"resource": name, "withdrawn": list(nodes)} for name, nodes in withdrawn.items()]))
    return 0


def _read_goal_and_facts(
    config: Config, names: tuple[str, ...], apply_config: bool, *, every: bool, quiet: bool
) -> tuple[Goal, ClusterFacts]:
    """Look at the nodes. Returns the goal of this command, and what was seen."""
    facts = anyio.run(
        partial(run_with_busy_notice, "looking at the nodes", partial(connect_and_look_at_nodes, config), quiet=quiet)
    )
    goal = config.build_goal(Direction.UP, apply_config)
    for name in names:
        wanted = config.wanted_resource_state(name)
        refused = refuse_unsupported_definition(goal, facts, wanted)
        if refused is not None:
            raise RefusedError(refused)
    if not every:
        goal = goal_for_single_resource(goal, facts, names[0])
    return goal, facts


def _selected_resources(config: Config, resource: str | None, every: bool, victim: str | None) -> tuple[str, ...]:
    if (resource is None) != every:
        raise ConfigError("name one resource, or give --all")
    if victim is not None:
        require_known_node(config, victim)
    return tuple(config.resource) if resource is None else (require_known_resource(config, resource),)


def _show_and_record_assessments(
    config: Config,
    goal: Goal,
    facts: ClusterFacts,
    found: tuple[SplitBrainAssessment, ...],
    files: dict[str, FileReport],
    saving: SaveOptions,
    *,
    as_json: bool,
) -> int:
    """Print the assessments, and write their tokens to the journal, because a consent is valid only for what was shown.
    Returns 10 if there is a split brain. Raises RefusedError if that cannot be told, because a node cannot be
    reached."""
    with Journal(journal_path(config), wall_clock) as journal:
        for one in found:
            journal.write(
                {
                    "kind": "assessed",
                    "resource": one.resource,
                    "token": one.token,
                    "shown": one.token_with_amounts,
                    "split": one.split,
                    "third": one.third,
                }
            )
    rooms = {
        one.token: [saving.room(goal, facts, one, choice.victim, files) for choice in one.choices] for one in found
    }
    if as_json:
        documents = [_plan_as_json(one, files.get(one.token), rooms[one.token], saving.folder) for one in found]
        click.echo(json.dumps(documents, indent=2))
    else:
        for one in found:
            served = {side.node: describe_served(config, goal, facts, one.resource, side.node) for side in one.sides}
            print_split_brain_assessment(one, sys.stdout, served, files.get(one.token))
            _, said, type_next = diagnose_without_evidence(
                worst_pair(facts, config.wanted_resource_state(one.resource), RunLedger()), facts
            )
            if not one.split and str(type_next):
                click.echo(f"{said}\n    type next: {type_next}")
            if one.token in files:
                print_file_table(files[one.token], sys.stdout, name=partial(path_for_users, config, one.resource))
            _print_rooms(rooms[one.token], saving.folder)
    if any(one.split for one in found):
        return 10
    try:
        for one in found:
            refuse_if_split_unknown(goal, facts, one)
    except RefusedError as error:
        error.in_result = as_json
        raise
    return 0


def _plan_as_json(
    found: SplitBrainAssessment, files: FileReport | None, rooms: list[ArchiveRoom], folder: Path
) -> dict[str, Any]:
    needed = {one.victim: one.needed_bytes for one in rooms}
    room = {"folder": str(folder), "free_bytes": free_bytes(folder), "needed_bytes": needed} if rooms else None
    return {**assessment_as_json(found), "files": files.as_json() if files else None, "room": room}


def _print_rooms(rooms: list[ArchiveRoom], folder: Path) -> None:
    if not rooms:
        return
    free = free_bytes(folder)
    click.echo(f"Room for the archive: {format_size(free / 1024)} free in {folder}")
    for one in rooms:
        click.echo(f"  if {one.victim} is the victim: {one.describe()}")
    if any(one.needed_bytes > free for one in rooms):
        click.echo("  A recovery without enough room is refused. To name another folder: --archive FOLDER")
