"""Switching a node off: the program on the nodes, its agents, and what it has recorded. It is no layer itself."""

from __future__ import annotations

from orchestrator.layers.fencing.files import fence_agents_of_node, fence_files_of_node
from orchestrator.layers.layer_driver_types import Subject
from orchestrator.text.read_shell_scripts import read_scripts

FENCING = Subject(
    look_script=read_scripts("layers/fencing/look.sh"),
    files=fence_files_of_node,
    programs=fence_agents_of_node,
)
