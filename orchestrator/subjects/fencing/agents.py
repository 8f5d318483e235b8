"""The driver for clusters in which a lost node has to be off. Each node's own section says whether an agent or a person
switches it off, so one handler does for both."""

from __future__ import annotations

from orchestrator.config.sections import Config
from orchestrator.subjects.fencing.arbiter_driver import ArbiterDriver
from orchestrator.subjects.fencing.handler_script import join_handler


def _summary(config: Config) -> str:
    if not config.service and not config.filesystem:
        return "none, because there is no [filesystem.NAME] and no [service.NAME]"
    if missing := [f"[node.{name}.fence]" for name in config.storage_nodes if config.node[name].fence is None]:
        return f"none, because there is no {' and no '.join(missing)}"
    if not config.arbiter.switches_off:
        return "a lost node is switched off by hand"
    if config.service:
        return "a supervisor, or the command `fence`, switches a lost node off"
    return "a lost node is switched off automatically"


POWER_DRIVER = ArbiterDriver(handler=lambda _: join_handler("subjects/fencing/handler/agents.sh"), summary=_summary)
