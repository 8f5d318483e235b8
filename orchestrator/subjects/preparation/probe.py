"""Finds and removes a rule by which the owner's login has sudo without a password, and tells `check` of it."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, complaint_of, output_of
from orchestrator.probes.probe import Answer, Probe, Question
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.preparation.look import read_package_plan, read_preparation_plan
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.diagnosis.formatting import join_with_and
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, advise_edit
from states.subjects.installation.steps import needs_owners_login
from states.subjects.preparation.plan import preparation_problems

SUDO_WITHOUT_PASSWORD = ProblemKind("sudo-without-password", Severity.NOTICE)
SCRIPT = read_scripts("subjects/preparation/sudo_rule.sh")


async def find_sudo_rules(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Return a problem if a node has that rule. One that the owner has written by hand does not count."""
    user = config.ssh.user
    asked = (node.name for node in facts.nodes if node.reachable and user != "root")
    said = await ask_each(asked, lambda node: call_node(transport, node, SCRIPT, ("has_sudo_rule", user)))
    if not (nodes := [node for node, outcome in said.items() if output_of(outcome) is not None]):
        return []
    what = f"the SSH key of {user} alone makes its holder root on {join_with_and(nodes)}"
    task = f"unless a program of yours logs in as {user}, write sudo_without_password = false into [prepare]"
    seen = "/etc/sudoers.d/orchestrate lets it use sudo without a password"
    return [Problem(SUDO_WITHOUT_PASSWORD, "sudo", what, seen, advise_edit(task, UP))]


async def remove_sudo_rules(config: Config, transport: Transport, facts: ClusterFacts) -> list[str]:
    """Remove that rule, and return warnings. The transport may not get root any more afterwards."""
    if config.supervise.on_nodes and needs_owners_login(facts):
        return [f"{config.ssh.user} keeps sudo without a password until an `up` has reached every node"]
    call = ("remove_sudo_rule", config.ssh.user)
    said = await ask_each(
        config.node_names, lambda node: call_node(transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT)
    )
    return [
        f"{config.ssh.user} may still have sudo without a password on {node}: {complaint_of(outcome)}"
        for node, outcome in said.items()
        if output_of(outcome) is None
    ]


async def _ask_sudo_rules(question: Question) -> Answer:
    return Answer(await find_sudo_rules(question.config, question.remote.transport, question.facts))


async def _ask_preparation(question: Question) -> Answer:
    nodes = question.facts.nodes
    if all(side.configured for node in nodes for _, side in node.sides) or len(question.reachable) < len(nodes):
        return Answer()
    read = read_package_plan if any(node.user for node in nodes) else read_preparation_plan
    return Answer(preparation_problems(await read(question.config, question.remote.transport)))


PROBES = (
    Probe("preparation", _ask_preparation),
    Probe("sudo", _ask_sudo_rules, slow=True),
)
