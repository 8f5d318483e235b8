"""How a kind of step is carried out on a node. Each `steps.py` has a `StepCall` for each of its kinds."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from attrs import frozen

from orchestrator.config import Config
from orchestrator.config.resource_on_node import volumes_with_drbdadm_names
from orchestrator.layers.layer_driver_types import StepContext
from states.model.facts import NodeFacts
from states.model.goal import Step
from states.model.resource_on_node import ResourceOnNode
from states.model.step_definition import ActsOn


@frozen
class OutgoingStep:
    """A step that is being written down for its node."""

    step: Step
    sender: StepContext

    @property
    def config(self) -> Config:
        return self.sender.config

    @property
    def node(self) -> NodeFacts:
        return self.sender.facts.node(self.step.node)

    @property
    def side(self) -> ResourceOnNode:
        """The step's resource on its node, or the one volume of it that the step is about."""
        whole = self.node.side(self.step.resource)
        return whole if self.step.volume is None else whole.of_volume(self.step.volume)

    @property
    def link(self) -> ResourceOnNode:
        """The same, with only the connection that the step is about."""
        return self.side.towards((self.step.peer,)) if self.step.volume is None else self.side

    @property
    def devices(self) -> dict[int, tuple[str, str, str]]:
        """By the number of each volume: its name for drbdadm, its minor and its disk."""
        volumes = self.config.resource_placement(self.step.resource, self.step.node).volumes
        return {
            one.number: (name, str(one.minor), one.disk)
            for name, one in volumes_with_drbdadm_names(self.step.resource, volumes)
        }

    @property
    def device(self) -> tuple[str, str, str]:
        """Those of the step's volume. A step of all volumes has the resource's name with the first volume."""
        name, minor, disk = next(one for number, one in self.devices.items() if self.step.volume in (None, number))
        return name if self.step.kind.acts_on is ActsOn.ONE_VOLUME else self.step.resource, minor, disk

    @property
    def other_nodes(self) -> list[str]:
        """The other nodes with storage."""
        return [name for name in self.config.storage_nodes if name != self.step.node]


Argv = Callable[[OutgoingStep], list[str]]


@frozen
class StepCall:
    """`argv`: the function on the node, with its arguments."""

    argv: Argv
    scripts: tuple[str, ...] = ()  # sent only with this kind, because a command has only 128 KiB
    # put on the node first, because it is large or secret. May raise StepFailedError
    archive: Callable[[OutgoingStep], Awaitable[bytes]] | None = None
    asks_agent: bool = False  # it may also take as long as the fence agents of `Step.victim`
    stops_service: bool = False  # it needs the scripts of services, also when cluster.toml has none left


def yes_or_no(answer: bool) -> str:
    return "yes" if answer else "no"


def pair_call(
    argv: Argv,
    *,
    peers: Argv | None = None,
    is_clean: Callable[[ResourceOnNode], bool] = lambda side: not side.out_of_sync,
    **details: Any,
) -> StepCall:
    """A call that is written for one volume on two nodes. The node is also told about further volumes, and checks each.

    `peers`: the nodes whose connections it checks, if it has several. `is_clean`: no block is marked as changed."""

    def with_further(out: OutgoingStep) -> list[str]:
        if peers is not None and len(out.config.storage_nodes) > 2:
            return ["with_peers", " ".join(f":{peer}" for peer in peers(out)), *argv(out)]
        if len(out.devices) == 1:
            return argv(out)
        # the facts that the rules have just let the step through for
        seen = ((device, out.node.side(out.step.resource).of_volume(number)) for number, device in out.devices.items())
        lines = (f"{' '.join(device)} {one.identifiers or '-'} {yes_or_no(is_clean(one))}" for device, one in seen)
        return ["with_volumes", "\n".join(lines), *argv(out)]

    return StepCall(with_further, **details)


def peers_of_step(out: OutgoingStep) -> list[str]:
    """The peer that the step is about, or else all of them."""
    return [out.step.peer] if out.step.peer else out.other_nodes
