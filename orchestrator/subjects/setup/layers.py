"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Call, LayerDriver, LayerStep, Subject, systemd_wants_symlink_patterns
from orchestrator.layers.node_file import files_as_shell_arguments, record_of_files, record_path
from orchestrator.layers.state_reader_helpers import fact_reader
from orchestrator.layers.unit_names_script import UNIT_NAMES_SCRIPT
from orchestrator.subjects.exports.layers import with_leftover_exports
from orchestrator.subjects.setup.parse import packages_state, read_config_files, written_files
from orchestrator.text.read_shell_scripts import read_scripts


def _write_files_argv(to: LayerStep) -> Call:
    files = written_files(to.config, to.profile.files(to.config, to.step.node))
    return "write_files", *files_as_shell_arguments((*files, record_of_files("files", files)))


SUBJECT = Subject(
    layers={
        "packages": LayerDriver(fact_reader(packages_state)),
        "files": LayerDriver(with_leftover_exports(read_config_files), _write_files_argv),
    },
    look_script=UNIT_NAMES_SCRIPT + read_scripts("layers/look.sh", "subjects/setup/look.sh"),
    act_script=read_scripts("layers/act.sh", "layers/mount_point.sh", "subjects/setup/act.sh"),
    look_calls=lambda expected: [
        ("look_files", *(file.path for file in expected.files), record_path("files")),
        ("look_stack", " ".join(expected.programs), " ".join(expected.services)),
    ],
    boot_links=lambda expected: systemd_wants_symlink_patterns(*(f"{unit}.service" for unit in expected.services)),
)
