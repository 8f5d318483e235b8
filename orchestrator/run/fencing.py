"""Switches a node off, records that it is off, or asks its agents. All use the fencing script on the other nodes
(`orchestrate-fence`)."""

from __future__ import annotations

import re

from attrs import frozen

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts, describe_drbd_connection_to
from states.model.goal import RefusalKind, Refused
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, orchestrate_command

NO_ANSWER_EXIT_CODE = 255
ALL_OFF_EXIT_CODE = 3
"""The exit code of `--status` if all devices of one level say that the node is off."""


@frozen
class PowerStatus:
    """A node's power status as its fence agents report it. `code`: the script's exit code. `off`, `on`: the agents that
    report this state. `trouble`: the messages of the agents that failed."""

    code: int
    off: tuple[str, ...] = ()
    on: tuple[str, ...] = ()
    trouble: str = ""


async def query_power_status(remote: NodeScriptRunner, shooter: str, victim: str) -> PowerStatus:
    """Ask each agent of the victim for its status, on another node. Nothing is switched."""
    outcome = await run_program(
        remote.transport, shooter, (FENCE_PATH, "--status", victim), limit=remote.config.fence_timeout_seconds(victim)
    )
    if not isinstance(outcome, CommandExited):
        return PowerStatus(NO_ANSWER_EXIT_CODE, trouble=str(outcome))
    said = re.findall(r"^(.+) says (ON|OFF)$", decode_and_sanitize(outcome.stdout), re.MULTILINE)
    off, on = (tuple(agent for agent, state in said if state == wanted) for wanted in ("OFF", "ON"))
    return PowerStatus(
        outcome.code,
        off,
        on,
        "; ".join((decode_and_sanitize(outcome.stderr or (b"" if said else outcome.stdout))).strip().splitlines()),
    )


def wrong_agent_advice(victim: str) -> Advice:
    """Return the advice for a fence agent that switches something other than the node."""
    task = ManualTask(ManualTaskKind.EDIT_CONFIG, f"correct the address or the plug in [node.{victim}.fence]", victim)
    return Advice(command=UP, first=task)


def manual_power_off_advice(victim: str) -> Advice:
    """Advise cutting the power by hand, for a node that no agent switches off."""
    task = ManualTask(ManualTaskKind.SWITCH_OFF, f"cut the power of {victim} by hand", victim)
    return Advice(
        "then",
        orchestrate_command("fence-ack", victim),
        cost=f"If {victim} still runs, both nodes will write",
        first=task,
    )


async def fence_node(remote: NodeScriptRunner, facts: ClusterFacts, victim: str) -> str:
    """Switch a node off with its fence agents, from the first node that can, and return that node. Raises RefusedError
    if no other node can be reached or the agents are those of another machine, StepFailedError if they fail on each
    node, or the victim still answers."""
    shooters = [
        node.name
        for node in facts.nodes
        if node.reachable and node.name != victim and node.name in remote.config.storage_nodes
    ]
    if not shooters:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"fence {victim}",
                "no other node can be reached, and its fence agent runs there",
                Advice(first=ManualTask(ManualTaskKind.SWITCH_OFF, f"switch {victim} off by hand", victim)),
                RefusalKind.UNREACHABLE,
            )
        )
    said = ""
    for shooter in shooters:
        await _refuse_if_running_but_plug_off(remote, facts, shooter, victim)
        code, said = await _run_fence_script(
            remote, shooter, "--node", victim, remote.config.fence_timeout_seconds(victim)
        )
        if code == 0:
            await _fail_if_victim_still_runs(remote, facts, shooter, victim)
            return shooter
    by_hand = manual_power_off_advice(victim)
    error = StepFailedError(f"{victim} could not be switched off.\n  seen: {said}\n  next: {by_hand}")
    error.advice = by_hand
    raise error


async def _refuse_if_running_but_plug_off(
    remote: NodeScriptRunner, facts: ClusterFacts, shooter: str, victim: str
) -> None:
    """An agent that finds its plug off does nothing, and succeeds."""
    if not _does_victim_answer(facts, victim):
        return
    power = await query_power_status(remote, shooter, victim)
    if power.code == ALL_OFF_EXIT_CODE:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"fence {victim}",
                f"{victim} answers, but {' and '.join(power.off)} says that it is off",
                wrong_agent_advice(victim),
            )
        )


async def _fail_if_victim_still_runs(remote: NodeScriptRunner, before: ClusterFacts, shooter: str, victim: str) -> None:
    """Raise StepFailedError if the victim still answers SSH in the same boot, and remove the record that it is off. The
    fencing script sees only what answers its pings."""
    if not _does_victim_answer(before, victim):
        return
    now = (await remote.look_at_node(victim)).facts
    fence = remote.config.node[victim].fence
    rebooted = (
        fence is not None
        and fence.action == "reboot"
        and not (now.boot_id and now.boot_id == before.node(victim).boot_id)
    )
    if rebooted or not (now.reachable or now.answers):
        return
    outcome = await run_program(
        remote.transport,
        shooter,
        ("rm", "-f", f"{RECORD_PATHS['OFF_FILE']}.{victim}"),
        effect=CommandEffect.IDEMPOTENT,
        limit=20.0,
    )
    kept = (
        ""
        if isinstance(outcome, CommandExited) and outcome.code == 0
        else f". {shooter} did not answer, and still treats it as off"
    )
    raise StepFailedError(
        f"{victim} is not off.\n  seen: its fence agent succeeded, but {victim} still answers{kept}\n"
        f"  next: {wrong_agent_advice(victim)}"
    )


async def acknowledge_node_off(remote: NodeScriptRunner, facts: ClusterFacts, victim: str) -> list[str]:
    """Tell every node that can be reached that the victim is off. Returns the nodes that were told. Raises RefusedError
    if the victim still answers, StepFailedError if a node refuses."""
    shown = evidence_victim_runs(facts, victim)
    if shown:
        advice = Advice(
            f"to switch {victim} off",
            orchestrate_command("fence", victim),
            cost=f"Programs on {victim} lose what they have not written",
        )
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"fence-ack {victim}",
                f"{victim} is running: {shown}",
                advice if victim in remote.config.nodes_with_fence_agent else manual_power_off_advice(victim),
            )
        )
    told = []
    for node in facts.nodes:
        # nothing waits for fencing on a node without storage
        if node.reachable and node.name in remote.config.storage_nodes:
            code, said = await _run_fence_script(
                remote, node.name, "--ack", victim, remote.config.node_loss_seconds + 45
            )
            if code != 0:
                raise StepFailedError(
                    f"{victim} was not recorded as off.\n  seen: {said}\n  next: {manual_power_off_advice(victim)}"
                )
            told.append(node.name)
    if not told:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"fence-ack {victim}",
                "no other node can be reached",
                Advice(first=ManualTask(ManualTaskKind.MAKE_REACHABLE, "make another node reachable")),
                RefusalKind.UNREACHABLE,
            )
        )
    return told


def evidence_victim_runs(facts: ClusterFacts, victim: str) -> str:
    """Return the evidence that the victim is running: it answers, or its DRBD is connected to another node. "" if there
    is none."""
    return "it answers" if _does_victim_answer(facts, victim) else describe_drbd_connection_to(facts, victim)


def _does_victim_answer(facts: ClusterFacts, victim: str) -> bool:
    node = facts.node(victim)
    return node.reachable or node.answers or node.look_hangs


async def _run_fence_script(
    remote: NodeScriptRunner, node: str, word: str, victim: str, limit: float
) -> tuple[int, str]:
    outcome = await run_program(
        remote.transport, node, (FENCE_PATH, word, victim), effect=CommandEffect.IDEMPOTENT, limit=limit
    )
    if not isinstance(outcome, CommandExited):
        return NO_ANSWER_EXIT_CODE, f"no answer from {node}: {outcome}"
    return (
        outcome.code,
        f"{node}: {decode_and_sanitize(outcome.stderr or outcome.stdout).strip() or f'exit {outcome.code}'}",
    )
