"""Collects the profiles from the subjects, chooses the profile of a cluster, and asks it for looks and steps."""

from __future__ import annotations

import shlex

from attrs import evolve

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import (
    ExpectedStack,
    LayerStep,
    Profile,
    StepContext,
    Subject,
    drbd_disks_on,
    expected_service,
    expected_volume,
)
from orchestrator.subjects.cluster import layers as cluster_layers
from orchestrator.subjects.ctdb import layers as ctdb_layers
from orchestrator.subjects.domain import layers as domain_layers
from orchestrator.subjects.exports import layers as exports_layers
from orchestrator.subjects.fencing import layers as fencing_layers
from orchestrator.subjects.gfs2 import layers as gfs2_layers
from orchestrator.subjects.nfs import layers as nfs_layers
from orchestrator.subjects.rhcs import layers as rhcs_layers
from orchestrator.subjects.samba import layers as samba_layers
from orchestrator.subjects.service import layers as service_layers
from orchestrator.subjects.setup import layers as setup_layers
from orchestrator.subjects.shares import layers as shares_layers
from orchestrator.subjects.users import layers as users_layers
from orchestrator.text.output_sections import OutputSections
from states.model.facts import LayerFact
from states.model.goal import Step
from states.model.layer_names import layer_id
from states.model.state_enums import Layer
from states.model.step_kinds import Action

_SUBJECTS: tuple[Subject, ...] = (
    fencing_layers.SUBJECT,
    setup_layers.SUBJECT,
    cluster_layers.SUBJECT,
    gfs2_layers.SUBJECT,
    samba_layers.SUBJECT,
    ctdb_layers.SUBJECT,
    shares_layers.SUBJECT,
    users_layers.SUBJECT,
    domain_layers.SUBJECT,
    nfs_layers.SUBJECT,
    exports_layers.SUBJECT,
)
MODERN_PROFILE = Profile("modern", tuple(sorted(_SUBJECTS, key=lambda one: not one.layers)))
_OWN_PROFILES = (rhcs_layers.own_profile(MODERN_PROFILE), service_layers.own_profile(MODERN_PROFILE))
PROFILES_BY_NAME = {one.name: one for one in (MODERN_PROFILE, *_OWN_PROFILES)}
SERVICE_PROFILE = PROFILES_BY_NAME["service"]


def profile_named_in_config(config: Config) -> Profile:
    """The profile that cluster.toml names. It says how a node is rebooted or power-cycled, also without its layers."""
    return PROFILES_BY_NAME[config.cluster.profile]


def profile_of(config: Config) -> Profile:
    """The profile that the layers of this cluster belong to."""
    return SERVICE_PROFILE if config.has_services else profile_named_in_config(config)


def expected_stack(config: Config, node: str) -> ExpectedStack | None:
    """What a look at one node is compared with; None for a cluster without a stack."""
    stack, profile = config.build_layer_stack(), profile_of(config)
    if stack is None:
        return None
    placed = [layer for layer in stack.layers if node in layer.nodes]
    disks = drbd_disks_on(config, node) if config.has_gfs2 and node in config.storage_nodes else ()
    volumes = tuple(
        expected_volume(config, name, node, disks)
        for name in config.filesystem
        if node in stack.layer_by_name(f"mount {name}").nodes
    )
    moving = tuple(expected_service(config, name, node) for name in config.service if node in config.storage_nodes)
    daemons = [profile.drivers[layer.spec.name].daemon for layer in placed]
    daemons += [unit.removesuffix(".service") for one in moving for unit in one.units if unit.endswith(".service")]
    return ExpectedStack(
        profile,
        config,
        node,
        tuple(layer.name for layer in placed),
        tuple(filter(None, daemons)),
        profile.programs(config, node),
        profile.files(config, node),
        volumes,
        moving,
    )


def stack_probe_shell_text(expected: ExpectedStack | None) -> str:
    """The calls that make a look include the layers above DRBD, and what must not start at boot; "" without a
    stack."""
    if expected is None:
        return ""
    subjects = expected.profile.subjects
    calls = [one for subject in subjects for one in subject.look_calls(expected)]
    calls += dict.fromkeys(expected.profile.drivers[layer_id(name).kind].look_call for name in expected.layers)
    above = " ".join(f"{shlex.join(one)};" for one in calls if one)
    links = " ".join(dict.fromkeys(link for subject in subjects for link in subject.boot_links(expected)))
    more = "".join(f"{shlex.join(one)}; " for subject in subjects for one in subject.boot_link_calls(expected))
    return f"above() {{ {above} }}; more_units='{links}'; {more}"


def read_stack_layer_facts(sections: OutputSections, expected: ExpectedStack) -> tuple[LayerFact, ...]:
    """One fact for every layer this node has, in its order."""
    drivers = expected.profile.drivers
    facts = (drivers[layer_id(name).kind].read(name, sections, expected) for name in expected.layers)
    return tuple(
        evolve(fact, since=expected.profile.hung_since(sections)) if fact.state is Layer.HUNG else fact
        for fact in facts
    )


def layer_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments. Raises KeyError if the layer has no such step."""
    profile = profile_of(sender.config)
    kind, instance = layer_id(step.layer)
    driver = profile.drivers[kind]
    make_call = {Action.START_LAYER: driver.start, Action.STOP_LAYER: driver.stop, **driver.further}.get(step.kind)
    if make_call is None:
        raise KeyError(step.layer)
    return list(make_call(LayerStep(step, sender, profile, instance)))


def layer_step_scripts(step: Step, config: Config) -> tuple[str, ...]:
    """The files with functions that only this step needs."""
    if step.resource or step.kind is Action.STOP_LAYER:
        return ()
    return profile_of(config).drivers[layer_id(step.layer).kind].scripts
