"""A node's firewall. Its layer `port` lies below DRBD, so every cluster has it, and `orchestrator/drbd` drives it."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.text.read_shell_scripts import read_scripts

FIREWALL = Subject(
    look_script=read_scripts("layers/firewall/look.sh"), act_script=read_scripts("layers/firewall/act.sh")
)
