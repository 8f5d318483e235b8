"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.text.read_shell_scripts import read_scripts

FIREWALL = Subject(
    look_script=read_scripts("subjects/firewall/look.sh"), act_script=read_scripts("subjects/firewall/act.sh")
)
