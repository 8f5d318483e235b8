"""Finds the disks below a mounted GFS2 that have their write cache on. Each mount turns it off, and so does `up`."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.config.mount_options import needs_write_through
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.kept_part import Difference, PartState
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision
from states.model.state_enums import Layer

WRITE_CACHE_ON = ProblemKind("write-cache-on", Severity.WARNING)
SCRIPT = read_scripts("subjects/gfs2/write_cache.sh")


KEEPS_CACHE = advise_decision(
    "install `nvme-cli` for an NVMe disk, or use other disks, or a UPS and `write_cache = true` in [filesystem.NAME]",
    "write cache",
)


def _file_systems(config: Config) -> list[str]:
    return [name for name in config.filesystem if needs_write_through(config, name)]


async def _look(question: Question) -> Answer:
    config, names = question.config, _file_systems(question.config)
    calls = [("list_caching_disks", config.lvm_device(name)) for name in names]

    async def ask(node: str) -> str | None:
        return output_of(await call_node(question.remote.transport, node, SCRIPT, *calls))

    mounting = (
        node.name
        for node in question.facts.nodes
        if any(node.layer(f"mount {name}").state is Layer.UP for name in names)
    )
    answers = await ask_each(mounting, ask)
    disks = {node: ", ".join(sorted(set(said.split()))) for node, said in answers.items() if said}
    return Answer(
        (
            Problem(
                WRITE_CACHE_ON,
                node,
                "a power cut of both nodes can lose the last confirmed write",
                f"{node} has the write cache of {found} on, which GFS2 does not always flush",
                KEEPS_CACHE if question.after_change else Advice("to turn it off", UP),
            )
            for node, found in disks.items()
        ),
        unheard=frozenset(node for node, said in answers.items() if said is None),
        differences=(
            Difference.of(node, PartState.DIFFERENT, f"The write cache of {found} on {node} is turned off.")
            for node, found in disks.items()
        ),
    )


async def _apply(work: PartWork) -> None:
    await work.call(SCRIPT, *(("turn_caches_off", work.config.lvm_device(one)) for one in _file_systems(work.config)))


WRITE_THROUGH = KeptPart("write-through of the disks", _look, _apply)
