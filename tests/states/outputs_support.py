"""A golden situation as the commands get it."""

from pathlib import Path

from attrs import evolve

from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from states.model.state_enums import Direction


def plain_goal(case):
    """As cluster.toml gives it, without the flags of a command."""
    resources = [evolve(one, to="") for one in case.goal.resources]
    return evolve(case.goal, direction=Direction.UP, degraded=False, resources=resources)


def config_with(goal, facts):
    class ConfigOfGoal(Config):
        def build_goal(self, *_, **__):
            return goal

        def wanted_resource_state(self, name):
            return goal.resources.find(name)

    storage = {name for one in goal.resources for name in one.nodes}
    return ConfigOfGoal(
        ClusterSection("nas"),
        {node.name: NodeSection("192.0.2.1", storage=node.name in storage) for node in facts.nodes},
        {one.name: ResourceSection("/dev/vdb") for one in goal.resources},
        path=Path("/etc/nas.toml"),
    )
