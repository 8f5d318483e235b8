"""What `check` says about the defaults that a running pair does not have."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.assumed_default import AssumedDefault, Safeguard
from orchestrator.config.sections import FREEZE
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.exports.section import SUBTREE_CHECK
from orchestrator.subjects.shares.section import USUAL_ADMINS
from orchestrator.text.write_toml import toml_key
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, advise_edit

DEFAULT_NOT_IN_FORCE = ProblemKind("default-not-in-force", Severity.NOTICE)


def kept_default_problems(config: Config) -> Iterator[Problem]:
    """Yield a note for each default that the pair runs without, with the line that decides it."""
    for one in config.kept:
        what, words = _describe(one)
        advice = advise_edit(words, APPLY_CONFIG)
        yield Problem(DEFAULT_NOT_IN_FORCE, config.path.name, what, "`up` leaves a running pair so", advice)


def _describe(default: AssumedDefault) -> tuple[str, str]:
    """How the pair differs from a new one, and what to write."""
    name = default.name
    match default.safeguard:
        case Safeguard.COMMON_LOCKS:
            return "the two Sambas lack common locks", 'write clustering = "ctdb" into [samba], or "plain" to stay so'
        case Safeguard.FOLDER | Safeguard.FOLDER_AND_RIGHTS:
            what = f"the share {name} serves the whole file system, not the folder of its name"
            return what, f'write path = "." into [share.{toml_key(name)}], so that a new pair would do the same'
        case Safeguard.ADMINS:
            words = f'write admins = ["{USUAL_ADMINS}"] into [samba], or [] to stay so'
            return "any writer can lock all others out of a share without administrators", words
        case Safeguard.FENCING:
            words = f'write fencing = "{FREEZE}" into [resource.{toml_key(name)}], or "dont-care" to stay so'
            return f"a node that is cut off goes on writing to {name}", words
        case Safeguard.SUBTREE_CHECK:
            words = (
                f'add "{SUBTREE_CHECK}" to `options` of [export.{toml_key(name)}] while its clients have no file open, '
                f'or "no_{SUBTREE_CHECK}" to stay so'
            )
            return f"the clients of the export {name} can reach the rest of its file system", words
        case Safeguard.ONLY_NFS4:
            words = "write version3 = false into [nfs] when all clients use NFS 4, or true to stay so"
            return "NFS 3 is served, whose clients can crash a node while they wait for locks", words


async def set_up_findings(remote: NodeScriptRunner, _facts: ClusterFacts) -> list[Problem]:
    """No node is asked."""
    return list(kept_default_problems(remote.config))
