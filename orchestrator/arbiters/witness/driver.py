"""The driver for clusters with a [witness]."""

from __future__ import annotations

from orchestrator.arbiters.driver import ArbiterDriver
from orchestrator.arbiters.witness.files import handler_text, witness_of
from orchestrator.arbiters.witness.parse import witness_facts
from orchestrator.arbiters.witness.validate import witness_problems
from orchestrator.text.read_shell_scripts import read_scripts

WITNESS_DRIVER = ArbiterDriver(
    handler=handler_text,
    summary=lambda config: "the witness {0.user}@{0.address} decides which node goes on".format(witness_of(config)),
    problems=witness_problems,
    look_script=read_scripts("arbiters/witness/look.sh"),
    parsers={"witness": witness_facts},
)
