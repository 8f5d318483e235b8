"""Finds and removes a rule by which the owner's login has sudo without a password, and tells `check` of it."""

from __future__ import annotations

from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Probe, Question
from orchestrator.subjects.preparation.look import read_package_plan, read_preparation_plan
from orchestrator.text.read_shell_scripts import read_scripts
from states.diagnosis.formatting import join_with_and
from states.machines.kept_part import Difference, PartState
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_edit
from states.subjects.installation.steps import needs_owners_login
from states.subjects.preparation.plan import preparation_problems

SUDO_WITHOUT_PASSWORD = ProblemKind("sudo-without-password", Severity.NOTICE)
SCRIPT = read_scripts("subjects/preparation/sudo_rule.sh")


async def _look_at_sudo_rules(question: Question) -> Answer:
    """A rule that the owner has written by hand does not count."""
    config, transport, user = question.config, question.remote.transport, question.config.ssh.user
    asked = question.reachable if user != "root" else ()
    said = await ask_each(asked, lambda node: call_node(transport, node, SCRIPT, ("has_sudo_rule", user)))
    if not (nodes := [node for node, outcome in said.items() if output_of(outcome) is not None]):
        return Answer()
    what = f"the SSH key of {user} alone makes its holder root on {join_with_and(nodes)}"
    seen = "/etc/sudoers.d/orchestrate lets it use sudo without a password"
    if config.prepare.sudo_without_password is not False:
        task = f"unless a program of yours logs in as {user}, write sudo_without_password = false into [prepare]"
        return Answer([Problem(SUDO_WITHOUT_PASSWORD, "sudo", what, seen, advise_edit(task, UP))])
    problem = Problem(SUDO_WITHOUT_PASSWORD, "sudo", what, seen, Advice("to end that, once all nodes answer", UP))
    if len(said) < len(config.node_names) or (config.supervise.on_nodes and needs_owners_login(question.facts)):
        return Answer([problem])
    words = f"{user} needs a password for sudo on {{}}.".format
    return Answer([problem], differences=(Difference.of(node, PartState.UNWANTED, words(node)) for node in nodes))


async def _remove_sudo_rule(work: PartWork) -> None:
    """The transport may not get root any more afterwards."""
    await work.call(SCRIPT, ("remove_sudo_rule", work.config.ssh.user))


SUDO_RULE = KeptPart("rule for sudo", _look_at_sudo_rules, _remove_sudo_rule)


async def _ask_preparation(question: Question) -> Answer:
    nodes = question.facts.nodes
    if all(side.configured for node in nodes for _, side in node.sides) or len(question.reachable) < len(nodes):
        return Answer()
    read = read_package_plan if any(node.user for node in nodes) else read_preparation_plan
    return Answer(preparation_problems(await read(question.config, question.remote.transport)))


PROBES = (
    Probe("preparation", _ask_preparation),
    Probe("sudo", SUDO_RULE.look, slow=True),
)
