"""`orchestrate recover-splitbrain`: shows the evidence, asks for a victim, saves its changes, discards them, and starts the pair again."""

from __future__ import annotations

import getpass
import json
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import click
from attrs import evolve, frozen

from orchestrator.cli import completing
from orchestrator.cli.busy import saying
from orchestrator.cli.common import journal_path, known_node, known_resource, look_once, new_run, reaching, read_config, wall_clock
from orchestrator.cli.run import opened, tell
from orchestrator.config import Config
from orchestrator.errors import ConfigError, OrchestrateError, RefusedError, StepFailedError
from orchestrator.node.remote import Remote
from orchestrator.recovery.account import Ended, since_consent, unreported, write_account
from orchestrator.recovery.assessed import as_document
from orchestrator.recovery.consents import OperatorChoice, ascertain, consents_for
from orchestrator.recovery.file_report import approximate
from orchestrator.recovery.file_table import draw_files
from orchestrator.recovery.files import FileReport
from orchestrator.recovery.power import Power, hanging
from orchestrator.recovery.request import Sides
from orchestrator.recovery.run import Saving
from orchestrator.recovery.seen import every_choice, meant
from orchestrator.recovery.withdraw import withdraw
from orchestrator.render.assessment import draw_assessment
from orchestrator.render.screen import Screen
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal, newest
from states.consent import Consent
from states.diagnosis import BY_HAND, in_short
from states.facts import ClusterFacts
from states.goal import Direction, Goal, Ledger, Reached, Refused
from states.machines.pair import Pair
from states.planning.assessment import Assessment, assess, on_its_own, recovered
from states.rules.config import undescribed
from states.rules.recovery import hung_layers


@click.command(name="recover-splitbrain")
@click.argument("resource", required=False, shell_complete=completing.resources)
@click.option("--all", "every", is_flag=True, help="Repair every resource that has a split brain.")
@click.option("--plan", "only_plan", is_flag=True, help="Show what happened, and what each choice would lose. Changes nothing.")
@click.option("--victim", metavar="NODE", shell_complete=completing.nodes, help="The node whose changes are saved and then discarded.")
@click.option("--shown", metavar="TOKEN", help="The token that --plan printed. It makes sure that nothing has changed since you looked.")
@click.option("--forget", is_flag=True, help="Withdraw the choice of --victim. Possible until its changes are discarded.")
@click.option("--archive", type=click.Path(path_type=Path, file_okay=False), help="The folder for archives. Default: beside the journal.")
@click.option("--no-save", metavar="REASON", default="", help="Discard the changes without saving them. They are lost. The reason goes "
                                                              "into the report.")
@click.option("--no-image", is_flag=True, help="Read only the changed blocks. On a big disk this saves hours, but later only files can be "
              "restored, and not the whole disk. If the files cannot be read, only the changed blocks are saved.")
@click.option("--apply-config", is_flag=True, help="Also change files on the nodes that differ from cluster.toml.")
@click.option("--json", "as_json", is_flag=True, help="Print the assessment, or the outcome, as JSON.")
@click.option("-q", "--quiet", is_flag=True, help="Print errors only.")
@click.pass_obj
def recover_splitbrain(
    obj: dict[str, Path | None], resource: str | None, every: bool, only_plan: bool, victim: str | None, shown: str | None, forget: bool,
    archive: Path | None, no_save: str, no_image: bool, apply_config: bool, as_json: bool, quiet: bool,
) -> int:
    """Repair a split brain of RESOURCE, after both nodes have changed their data on their own.

    First look at the choices: `orchestrate recover-splitbrain RESOURCE --plan`. Then name the victim: the node whose changes are given
    up. They are saved in an archive, and the archive is checked. Then the victim gets the data of the other node, which serves all the
    while. If a node has changed nothing, no --victim is needed.

    If the command is interrupted, type it again: it continues."""
    if forget and (only_plan or victim or shown):
        raise click.UsageError("--forget cannot be combined with --plan, --victim or --shown")
    config = read_config(obj)
    names = _chosen(config, resource, every, victim)
    if forget:
        return _withdraw_victims(obj, config, names, as_json=as_json, quiet=quiet)
    look = partial(_looked, config, names, apply_config, every=every, quiet=quiet)
    whole, facts = look()
    if only_plan:
        found = every_choice(whole, facts, names, config.agents)
        files = anyio.run(partial(_files, config, whole, facts, found, quiet=quiet))
        return _show(config, whole, facts, found, files, as_json=as_json)
    goal, found = meant(whole, facts, names, config.agents, victim, shown)
    with opened(obj, config, quiet=quiet) as (journal, screen):
        reports = Reports(journal, (archive or journal_path(config).parent / "archives").absolute(), screen)
        late = reports.late(goal, facts, found)
        found = tuple(one for one in found if one.resource not in late)
        said = OperatorChoice(f"{getpass.getuser()} at this machine", victim, shown, _told(journal, found))
        try:
            consents = consents_for(goal, facts, found, said, one=not every)
        except RefusedError:  # the nodes are not looked at in the same moment: the sides may have connected in between
            whole, facts = look()
            goal, found = meant(whole, facts, names, config.agents, victim, shown)
            consents = consents_for(goal, facts, found, said, one=not every)
        if not consents:
            screen.note("Nothing to repair: no resource has a split brain." if not late else f"{' and '.join(late)}: repaired already.")
            if as_json:
                tell(config, Reached(), facts, 0, as_json=True, quiet=quiet)
            return 0
        _write_consents(journal, found, consents)
        saves = partial(Saving, config, folder=reports.folder, consents=consents, watch=screen, waived=no_save, image=not no_image)
        outcome = anyio.run(_recover, config, evolve(whole, consents=consents), journal, screen, saves)
        for consent in consents:
            if isinstance(outcome[0], Reached) or recovered(goal, outcome[1], consent.resource):
                reports.write(consent, goal, outcome[1], found)
    if not isinstance(outcome[0], Reached):
        raise outcome[0]
    tell(config, outcome[0], *outcome[1:], as_json=as_json, quiet=quiet)
    return 0


def _withdraw_victims(
    obj: dict[str, Path | None], config: Config, names: tuple[str, ...], *, as_json: bool, quiet: bool
) -> int:
    """Withdraw the chosen victim of each resource."""
    async def one(resource: str) -> tuple[str, ...]:
        with screen:
            async with reaching(config) as remote:
                return await withdraw(remote, journal, config.goal(Direction.UP), config.wanted(resource), *new_run(), screen)

    with opened(obj, config, quiet=quiet) as (journal, screen):
        withdrawn = {name: anyio.run(one, name) for name in names}
        for name, nodes in withdrawn.items():
            named = " and ".join(nodes)
            screen.note(f"{name}: {named} is no longer the victim. To choose again: `orchestrate recover-splitbrain {name} --plan`" if named
                        else f"{name}: no victim was chosen, so there is nothing to withdraw.")
    if as_json:
        click.echo(json.dumps([{"resource": name, "withdrawn": list(nodes)} for name, nodes in withdrawn.items()]))
    return 0


def _told(journal: Journal, found: tuple[Assessment, ...]) -> dict[str, str]:
    """The token that --plan showed last on this machine, for each resource and its two nodes."""
    thirds = {one.resource: one.third for one in found}
    return {record["resource"]: record["token"] for record in journal.past
            if record["kind"] == "assessed" and record.get("third", "") == thirds.get(record["resource"], "")}


def _looked(config: Config, names: tuple[str, ...], apply_config: bool, *, every: bool, quiet: bool) -> tuple[Goal, ClusterFacts]:
    """Look at the nodes. Returns the goal of this command, and what was seen."""
    facts = anyio.run(partial(saying, "looking at the nodes", partial(look_once, config), quiet=quiet))
    goal = config.goal(Direction.UP, apply_config)
    for name in names:
        wanted = config.wanted(name)
        refused = undescribed(goal, facts, wanted)
        if refused is None and wanted.links and wanted.as_found:
            refused = Refused("cannot-describe", f"recover {name}", f"it has {len(wanted.nodes)} copies", BY_HAND)
        if refused is not None:
            raise RefusedError(refused)
    if not every:
        goal = on_its_own(goal, facts, names[0])
    return goal, facts


@frozen
class Reports:
    """Writes the report of each recovery that has ended into `folder`, beside the archives."""

    journal: Journal
    folder: Path
    screen: Screen

    def late(self, goal: Goal, facts: ClusterFacts, found: tuple[Assessment, ...]) -> tuple[str, ...]:
        """Write the reports that an interrupted run did not write. Returns their resources."""
        written = []
        for one in found:
            consent = unreported(self.journal.past, one.resource, self.folder) if recovered(goal, facts, one.resource) else None
            if consent is not None:
                self.write(consent, goal, facts, found)
                written.append(one.resource)
        return tuple(written)

    def write(self, consent: Consent, goal: Goal, facts: ClusterFacts, found: tuple[Assessment, ...]) -> None:
        """Write one report, and print where it is. `found`: the resources as they were before."""
        before = next(one for one in found if one.resource == consent.resource)
        place = before.agreed.saved if before.agreed is not None else ""
        ended = Ended(consent, before, assess(goal, facts, consent.resource), since_consent(self.journal.path, consent), place)
        there = write_account(ended, self.folder)
        self.journal.write({"kind": "reported", "resource": consent.resource, "token": consent.token, "place": str(there)})
        self.screen.note(f"{consent.resource}: a report of what was done, and why, is in {there}")


def _chosen(config: Config, resource: str | None, every: bool, victim: str | None) -> tuple[str, ...]:
    if (resource is None) != every:
        raise ConfigError("name one resource, or give --all")
    if victim is not None:
        known_node(config, victim)
    return tuple(config.resource) if resource is None else (known_resource(config, resource),)


async def _files(
    config: Config, goal: Goal, facts: ClusterFacts, found: tuple[Assessment, ...], *, quiet: bool,
) -> dict[str, FileReport]:
    """List which files differ, by the token of each split that a human has to decide. Both nodes keep writing, so the list is
    approximate. It has both sides' changes, so either node can stand in for the victim. If a node's stack hangs, no file is read,
    because reading would hang, too."""
    reports = {}
    async with reaching(config, compare=False) as remote:
        for one in found:
            if one.split and one.agreed is None and one.harmless is None:  # else nobody has to choose
                victim, survivor = one.sides[1].node, one.sides[0].node
                if why := _unreadable(goal, facts, one):
                    reports[one.token] = FileReport(victim, survivor, unmapped=(why,))
                    continue
                compare = partial(approximate, remote, Sides(one.resource, victim, survivor))
                try:
                    reports[one.token] = await saying(f"comparing the files of {one.resource} on both nodes", compare, quiet=quiet)
                except StepFailedError as why:  # the rest of the evidence is worth showing all the same
                    unseen = f"no file could be read: {why}"
                    reports[one.token] = FileReport(victim, survivor, approximate=True, unmapped=(unseen,))
    return reports


def _unreadable(goal: Goal, facts: ClusterFacts, found: Assessment) -> str:
    """Why no file of this resource can be read by name now; "" if nothing is known to hang."""
    hung = [f"{hangs[0]} hangs on {side.node}" for side in found.sides if (hangs := hung_layers(goal, facts.node(side.node)))]
    return f"{' and '.join(hung)}. Which files differ can be seen after a power cycle" if hung else ""


def _show(
    config: Config, goal: Goal, facts: ClusterFacts, found: tuple[Assessment, ...], files: dict[str, FileReport], *, as_json: bool,
) -> int:
    """Print the assessments, and write their tokens to the journal, because a consent is valid only for what was shown. Returns 10 if there
    is a split brain. Raises RefusedError if that cannot be told, because a node cannot be reached."""
    with Journal(journal_path(config), wall_clock) as journal:
        for one in found:
            journal.write({"kind": "assessed", "resource": one.resource, "token": one.token, "split": one.split, "third": one.third})
    if as_json:
        lists = {name: report.document() for name, report in files.items()}
        click.echo(json.dumps([{**as_document(one), "files": lists.get(one.token)} for one in found], indent=2))
    else:
        for one in found:
            draw_assessment(one, sys.stdout)
            _, said, type_next = in_short(Pair.of(facts, config.wanted(one.resource), Ledger()), facts)
            if not one.split and str(type_next):
                click.echo(f"{said}\n    type next: {type_next}")
            if one.token in files:
                draw_files(files[one.token], sys.stdout)
    if any(one.split for one in found):
        return 10
    try:
        for one in found:
            ascertain(goal, facts, one)
    except RefusedError as error:
        error.in_result = as_json
        raise
    return 0


# -- the run -------------------------------------------------------------------------------------------------------------

def _write_consents(journal: Journal, found: tuple[Assessment, ...], consents: tuple[Consent, ...]) -> None:
    """Write to disk who agreed to what, and on what evidence, before anything is done."""
    for consent in consents:
        seen = next(one for one in found if one.resource == consent.resource)
        record: dict[str, Any] = {"kind": "consent", "resource": consent.resource, "victim": consent.victim, "by": consent.by}
        journal.write({**record, "token": consent.token, "seen": as_document(seen)})


Outcome = tuple[Reached | OrchestrateError, ClusterFacts, int]
"""What was reached or the error that ended the run, what was seen then, and the number of steps that were sent."""


async def _recover(config: Config, goal: Goal, journal: Journal, screen: Screen, saves: Callable[[Remote], Saving]) -> Outcome:
    """Run the recovery once. An error is returned, not raised, because one resource may be repaired while another is refused."""
    name, run_id = new_run()
    with screen:
        async with reaching(config) as remote:
            saving = saves(remote)

            def engine() -> Engine:
                return Engine(remote, journal, goal, name, run_id, screen, Ledger(newest=newest(journal.past)), saver=saving)

            run = engine()
            try:
                try:
                    reached = await run.run()
                except RefusedError:
                    ill = hanging(goal, run.facts)
                    if ill is None or not config.has_agent(ill.victim):
                        raise
                    await Power(remote, journal, goal, name, f"{run_id}p", screen).cycle(ill)
                    run_id = f"{run_id}r"  # operation ids of another run
                    run = engine()
                    reached = await run.run()
            except OrchestrateError as error:
                return error, run.facts, len(run.ledger.sent)
            return reached, run.facts, len(run.ledger.sent)
