"""What clients get of a resource from one node, in words. Pure."""

from __future__ import annotations

from orchestrator.config import Config
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.state_enums import Layer


def describe_served(config: Config, goal: Goal, facts: ClusterFacts, resource: str, node: str) -> str:
    """Describe what a node serves from a resource: its shares and exports, otherwise its services, or its mounts. "" if
    it serves nothing."""
    layers = goal.stack.layers_on_resource(resource) if goal.stack is not None else ()
    up = [one for one in layers if facts.node(node).layer(one.name).state is Layer.UP]
    kinds = {one.spec.name for one in up}
    services = [
        name
        for name, section in config.service.items()
        if section.resource == resource
        and all(one in up for one in layers if one.subject == name and one.spec.name in ("mount", "units", "address"))
        and any(one.subject == name and one.spec.stop for one in up)
    ]
    mounted = [one.subject for one in up if one.spec.name == "mount" and one.subject in config.filesystem]
    shares = [
        name
        for name, one in config.share.items()
        if one.service in services or (one.filesystem in mounted and "samba" in kinds)
    ]
    exports = [
        name
        for name, one in config.export.items()
        if one.service in services or (one.filesystem in mounted and "nfs" in kinds)
    ]
    return (
        ", ".join(filter(None, (_named("share", shares), _named("export", exports))))
        or _named("service", services)
        or _named("mount", [config.filesystem[name].mount for name in mounted])
    )


def _named(kind: str, names: list[str]) -> str:
    return f"the {kind}{'s' if len(names) > 1 else ''} {', '.join(names)}" if names else ""
