"""The steps from DRBD 8.4 to DRBD 9, as calls of `upgrade.sh`."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.config import Config
from orchestrator.config.resource_on_node import volumes_with_drbdadm_names
from orchestrator.drbd.definitions.checksum_line import is_unchanged, with_checksum
from orchestrator.drbd.definitions.compare_with_config import FENCING_9, FENCING_84
from orchestrator.drbd.definitions.definition_problems import resource_file_path
from orchestrator.drbd.definitions.edit_options import OptionChange, apply_option_changes
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.layers.step_context import StepContext
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.upgrade import ACTIONS
from states.model.goal import Step
from states.model.step_kinds import Action


def upgrade_scripts(steps: Iterable[Step]) -> list[str]:
    """The script that these steps need, if any."""
    return [read_scripts("drbd/upgrade.sh")] if any(step.do in ACTIONS for step in steps) else []


def upgrade_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments."""
    if step.do is Action.UNLOAD_MODULE:
        return ["unload_module"]
    defined = sender.facts.node(step.node).side(step.resource).defined
    if step.do is Action.REWRITE_FILE and defined is not None:
        text = _file_for_drbd_9(sender.config, step.resource, defined.old)
        return ["rewrite_file", resource_file_path(step.resource), text]
    volumes = sender.config.resource_placement(step.resource, step.node).volumes
    name, place = next(
        one for one in volumes_with_drbdadm_names(step.resource, volumes) if step.volume in (None, one[1].number)
    )
    function = "convert_metadata" if step.do is Action.CONVERT_METADATA else "renew_identifier"
    return [function, name, str(place.minor), place.disk, step.expect]


def _file_for_drbd_9(config: Config, resource: str, text: str) -> str:
    """Our own file for 8.4, with the numbers that a new file has. DRBD 9 would else take them from the addresses, and
    refuse the disk once those have changed."""
    fencing = next((one.options.get(FENCING_84) for one in parse_definitions(text) if one.name == resource), None)
    changes = [
        OptionChange(("on", node), ("on", "node-id"), None, str(config.drbd_node_id(resource, node)))
        for node in config.storage_nodes
    ]
    if fencing:
        changes += [OptionChange((), FENCING_84, fencing, None), OptionChange((), FENCING_9, None, fencing)]
    new = apply_option_changes(text, resource, tuple(changes))
    return with_checksum(new) if is_unchanged(text) else f"{new}\n"
