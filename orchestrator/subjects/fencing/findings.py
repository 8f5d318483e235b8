"""What `check` says about the fence agents in cluster.toml."""

from __future__ import annotations

from attrs import evolve

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.set_up import finding_from_warning
from orchestrator.subjects.fencing.validate import unsafe_agent_problems
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity

UNSAFE_AGENT = ProblemKind("unsafe-agent", Severity.WARNING)


async def set_up_findings(remote: NodeScriptRunner, _facts: ClusterFacts) -> list[Problem]:
    """Report each agent and option that is refused. No node is asked."""
    found = []
    for name, node in remote.config.node.items():
        for text in unsafe_agent_problems(name, node.fence):
            one = finding_from_warning(UNSAFE_AGENT, remote.config, text)
            if node.fence is not None and node.fence.why_agent_untrusted:
                what = f"{one.what}. The agent is not used, so {name} has to be switched off by hand"
                one = evolve(one, what=what, severity=Severity.CRITICAL)
            found.append(one)
    return found
