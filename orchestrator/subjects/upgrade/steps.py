"""The steps from DRBD 8.4 to DRBD 9, as calls of `steps.sh`."""

from __future__ import annotations

from functools import partial

from orchestrator.config import Config
from orchestrator.drbd.definitions.checksum_line import is_unchanged, with_checksum
from orchestrator.drbd.definitions.compare_with_config import FENCING_9, FENCING_84
from orchestrator.drbd.definitions.definition_problems import resource_file_path
from orchestrator.drbd.definitions.edit_options import OptionChange, apply_option_changes
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.step_call import OutgoingStep, StepCall
from states.subjects.upgrade import steps as kinds


def _rewrite_file(out: OutgoingStep) -> list[str]:
    resource, defined = out.step.resource, out.side.defined
    if defined is None:
        raise ValueError(f"{out.step.key}: the file was not read")
    return ["rewrite_file", resource_file_path(resource), _file_for_drbd_9(out.config, resource, defined.old)]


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


_call = partial(StepCall, scripts=("subjects/upgrade/steps.sh",))
CALLS = {
    kinds.UNLOAD_MODULE: _call(lambda _: ["unload_module"]),
    kinds.REWRITE_FILE: _call(_rewrite_file),
    kinds.CONVERT_METADATA: _call(lambda out: ["convert_metadata", *out.device, out.step.identifiers]),
    kinds.RENEW_IDENTIFIER: _call(lambda out: ["renew_identifier", *out.device, out.step.identifiers]),
}
