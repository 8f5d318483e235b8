"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.subjects.fencing.files import fence_agents_of_node, fence_files_of_node
from orchestrator.text.read_shell_scripts import read_scripts

SUBJECT = Subject(
    look_script=read_scripts("subjects/fencing/look.sh"),
    files=fence_files_of_node,
    programs=fence_agents_of_node,
)
