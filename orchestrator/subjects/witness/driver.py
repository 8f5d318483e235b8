"""The driver for clusters with a [witness]."""

from __future__ import annotations

from orchestrator.subjects.fencing.arbiter_driver import ArbiterDriver
from orchestrator.subjects.witness.files import handler_text, witness_of
from orchestrator.subjects.witness.parse import witness_facts
from orchestrator.subjects.witness.validate import witness_problems
from orchestrator.text.read_shell_scripts import read_scripts

WITNESS_DRIVER = ArbiterDriver(
    handler=handler_text,
    summary=lambda config: "the witness {0.user}@{0.address} decides which node goes on".format(witness_of(config)),
    problems=witness_problems,
    look_script=read_scripts("subjects/witness/look.sh"),
    parsers={"witness": witness_facts},
)
