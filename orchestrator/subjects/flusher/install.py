"""Gives the nodes the flusher, and says whether it works."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from orchestrator.config import Config
from orchestrator.config.mount_options import mount_options
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.subjects.flusher import files
from orchestrator.subjects.flusher.files import UNIT, flusher_settings
from orchestrator.subjects.flusher.on_node.settings import NOT_REPORTED, NOT_SLOWED, STAYS_SYNC
from orchestrator.subjects.flusher.samba_lines import has_flusher, takes_modules
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import printable
from states.machines.kept_part import Difference, PartState
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision, advise_repair

FLUSHER_FAILED = ProblemKind("flusher-failed", Severity.WARNING)
FLUSHER_MISSING = ProblemKind("flusher-missing", Severity.NOTICE)
GUESSES_UNSLOWED = ProblemKind("guesses-unslowed", Severity.NOTICE)
MOUNTED_SYNC = ProblemKind("mounted-sync", Severity.NOTICE)
CANNOT_RUN, MISSING, OLDER, STOPPED = "cannot-run", "missing", "older", "stopped"
"""The first words of calls.sh."""
UNSLOWED = "wrong passwords are not slowed"
STATES = {MISSING: PartState.MISSING, OLDER: PartState.DIFFERENT, STOPPED: PartState.STOPPED}


def flusher_problems(config: Config, node: str, lines: Sequence[str]) -> Iterator[Problem]:
    """A flusher that was never there is an alarm only if the audit log needs it."""
    audits, said = flusher_settings(config, node).audits, dict(printable(line).partition(" ")[::2] for line in lines)
    absent = FLUSHER_FAILED if audits else FLUSHER_MISSING
    if CANNOT_RUN in said:
        advice = advise_repair(node, f"install {said[CANNOT_RUN]} on {node}", UP)
        yield Problem(absent, node, _harm(config, node), f"{UNIT} needs {said[CANNOT_RUN]}", advice)
    elif MISSING in said:
        yield Problem(absent, node, _harm(config, node), f"{UNIT} is not installed", Advice("to install it", UP))
    elif STOPPED in said:
        advice = advise_repair(node, f"on {node}, see `journalctl -u {UNIT}`", UP)
        seen = ": ".join(filter(None, (f"{UNIT} does not run", said[STOPPED])))
        yield Problem(FLUSHER_FAILED, node, _harm(config, node, is_recorded=True), seen, advice)
    elif NOT_REPORTED in said:
        advice = advise_decision("let smbd take its log level from smb.conf", FLUSHER_FAILED.code)
        yield Problem(FLUSHER_FAILED, node, _harm(config, node), said[NOT_REPORTED], advice)
    elif NOT_SLOWED in said:
        advice = advise_decision("let Samba log its logins to the flusher", "wrong passwords")
        yield Problem(FLUSHER_FAILED, node, UNSLOWED, said[NOT_SLOWED], advice)
    elif OLDER in said:
        what = f"{UNIT} is not as this release and cluster.toml say"
        yield Problem(FLUSHER_MISSING, node, what, f"{node} has other files for it", Advice("to renew it", UP))
    elif STAYS_SYNC in said:
        advice = advise_decision("describe each writable share of that mount in cluster.toml", MOUNTED_SYNC.code)
        what = "saving is several times slower, because the mount needs the option `sync`"
        yield Problem(MOUNTED_SYNC, node, what, said[STAYS_SYNC], advice)


def unslowed_guess_findings(config: Config) -> Iterator[Problem]:
    """Yield a note for `check` if no share asks for the flusher."""
    if config.share and takes_modules(config) and not has_flusher(config):
        advice = advise_decision("use long passwords, or let one share have the flusher", "wrong passwords")
        yield Problem(GUESSES_UNSLOWED, "samba", UNSLOWED, "the flusher does that, and no share uses it", advice)


def _harm(config: Config, node: str, *, is_recorded: bool = False) -> str:
    settings = flusher_settings(config, node)
    harms = {
        "saving is several times slower": bool(settings.gfs2_mounts),
        "a power cut can undo a change of an ACL": bool(settings.dirsync_mounts),
        "neither the audit log nor the watch for ransomware sees changes": settings.audits and not is_recorded,
        UNSLOWED: True,
    }
    return ", and ".join(text for text, holds in harms.items() if holds)


SCRIPT = f"unit={files.UNIT}.service unit_path={files.UNIT_PATH} folder={files.FOLDER}\n"
SCRIPT += read_scripts("node/own_unit.sh", "subjects/shares/mount_option.sh", "subjects/flusher/calls.sh")


def _mounts(config: Config) -> list[str]:
    return [one for one in config.mounts.values() if one]


async def look_at_flushers(question: Question) -> Answer:
    """Without a share that reports to it, a flusher is unwanted."""
    config, is_wanted = question.config, has_flusher(question.config)

    async def ask(node: str) -> str | None:
        call = ("look_flusher", files.flusher_unit(config, node)) if is_wanted else _if_ours(config, "printf", "there")
        return output_of(await call_node(question.remote.transport, node, SCRIPT, call))

    answers = await ask_each(question.running if _mounts(config) else (), ask)
    silent = frozenset(node for node, said in answers.items() if said is None)
    lines = {node: said.splitlines() for node, said in answers.items() if said}
    if not is_wanted:
        return Answer(
            differences=(Difference.of(one, PartState.UNWANTED, f"{one} loses the flusher.") for one in lines)
        )

    def difference(node: str, state: PartState) -> Difference:
        does = "starts its" if state is PartState.STOPPED else "gets this release's"
        return Difference.of(
            node, state, f"{node} {does} flusher, which makes Samba wait until a change is on the disks."
        )

    states = {node: [STATES[one] for one in said if one in STATES] for node, said in lines.items()}
    return Answer(
        (one for node, said in lines.items() for one in flusher_problems(config, node, said)),
        silent,
        differences=(difference(node, found[0]) for node, found in states.items() if found),
    )


def _if_ours(config: Config, *call: str) -> tuple[str, ...]:
    return "if_flusher_has", "\n".join(_mounts(config)), *call


async def _apply(work: PartWork) -> None:
    config, stop = work.config, ["after_stopping"]
    for name, one in config.filesystem.items():
        if "sync" not in mount_options(config, name).split(","):
            stop += ("with_mount_option", one.mount, "async")
    if work.difference.state is PartState.UNWANTED:
        await work.call(SCRIPT, _if_ours(config, *stop, "remove_own_unit"))
    else:
        words = (word for pair in files.flusher_files(config, work.node).items() for word in pair)
        await work.call(SCRIPT, (*stop, "install_flusher", files.flusher_unit(config, work.node), *words))


FLUSHER = KeptPart("flusher", look_at_flushers, _apply)
