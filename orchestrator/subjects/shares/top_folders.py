"""Checks who can change the rights of a share's top folder. `check` reports it, and `up` restricts that to the share's
administrators."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from attrs import evolve

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node_call import call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.subjects.shares.access import admins_of, has_writers
from orchestrator.subjects.shares.section import USUAL_ADMINS, ShareSection, option_id
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.text.read_shell_scripts import PACKAGE
from states.machines.kept_part import Difference, PartState
from states.model.change import Change
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision, advise_edit, advise_repair
from states.model.state_enums import Layer

TOP_CHANGEABLE = ProblemKind("share-top-changeable", Severity.WARNING)
TOP_OPEN = ProblemKind("share-top-open", Severity.WARNING)
TOP_NARROW = ProblemKind("share-top-narrow", Severity.NOTICE)
TOP_UNREAD = ProblemKind("share-top-unread", Severity.WARNING)
NO_PYTHON = "python3 is not installed"
SCRIPT = (
    f'tend_tops() {{ if [ -x /usr/bin/python3 ]; then /usr/bin/python3 -IS -c "$1" "$2"; else echo {NO_PYTHON}; fi; }}'
)
NAME_ADMINS = f'write admins = ["{USUAL_ADMINS}"] into [samba]'


def node_with_folders(facts: ClusterFacts) -> str:
    """Return a node that has the shares' folders, and on which no access to them would block; "" if there is none."""
    for node in facts.nodes:
        is_frozen = node.fencing or any(side.suspended for _, side in node.sides)
        if not is_frozen and any((one.kind, one.state) == ("shares", Layer.UP) for one in node.layers):
            return node.name
    return ""


async def _look(question: Question) -> Answer:
    config, node = question.config, node_with_folders(question.facts)
    if not node or not _shares_with_top(config):
        return Answer()
    outcome = await call_node(question.remote.transport, node, SCRIPT, top_folders_call(config, mends=False))
    said = output_of(outcome)
    answer = parse_top_folders(config, node, str(outcome) if said is None else said)
    if question.thorough or question.after_change:
        return answer
    return evolve(answer, problems=(one for one in answer.problems if one.severity is not Severity.NOTICE))


async def _apply(work: PartWork) -> None:
    await work.call(SCRIPT, top_folders_call(work.config, mends=True))


TOP_FOLDERS = KeptPart("rights of the top folders", _look, _apply, needs_shares=True)


def _shares_with_top(config: Config) -> dict[str, ShareSection]:
    """Return the shares whose top folder is checked. A share with an option of acl_xattr is left to its owner, because
    the option changes where Samba keeps ACLs, or what they mean."""
    return {
        name: one
        for name, one in config.share.items()
        if one.is_managed
        and not one.private
        and not any(option_id(key).startswith("acl_xattr:") for key in one.options)
    }


def top_folders_call(config: Config, *, mends: bool) -> Call:
    """Return the call of SCRIPT that checks the top folders, and mends them if `mends`."""
    rows = [
        (
            name,
            *(config.mount_of(one), one.folder_names, SHARES_GID, _mode_of_new_files(one), has_writers(one)),
            mends and bool(admins_of(config, one)),
        )
        for name, one in _shares_with_top(config).items()
    ]
    return "tend_tops", (PACKAGE / "subjects/shares/top_on_node.py").read_text("utf-8"), json.dumps(rows)


def _mode_of_new_files(share: ShareSection) -> int:
    """Return the share's create mask and directory mask as one mode. Samba lets files and folders inherit what either
    of its two masks allows."""
    given = {option_id(key): int(text, 8) for key, text in share.options.items() if re.fullmatch("[0-7]{1,5}", text)}
    return given.get("createmask", 0o660) | given.get("directorymask", 0o770)


def parse_top_folders(config: Config, node: str, said: str) -> Answer:
    """Read the output of SCRIPT. A share without administrators has never been protected, so it is no fault if its
    folder cannot be read. A folder that `up` has just made has no ACL yet, and its protection is no news."""
    rows = {row[0]: row[1:] for row in (json.loads(line) for line in said.splitlines() if line.startswith('["'))}
    problems, changes, mount = list[Problem](), list[Change](), ""
    for name, share in _shares_with_top(config).items():
        faults, error = rows.get(name, ((), " ".join(said.split()) or "no answer"))
        if not admins_of(config, share):
            problems += _without_admins(name, config.folder_of(share), faults)
        elif error:
            what = f"users may be able to change the rights of the share {name}"
            words = (
                f"install python3 on {node}" if error == NO_PYTHON else f"on {node}, look at {config.folder_of(share)}"
            )
            problems.append(Problem(TOP_UNREAD, node, what, error, advise_repair(node, words, UP)))
        else:
            problems += _with_admins(name, config.folder_of(share), faults)
            if "open" in faults or "changeable" in faults:
                mount = share.service or share.filesystem
            if "open" in faults:
                changes.append(Change(f"Logins on the nodes can no longer reach the files of the share {name}."))
            elif "changeable" in faults and "had-acl" in faults:
                changes.append(Change(f"Only administrators can change the ACL of the top folder of {name}."))
    return Answer(problems, differences=[Difference(node, PartState.DIFFERENT, tuple(changes), mount)] * bool(mount))


def _without_admins(name: str, folder: str, faults: list[str]) -> Iterator[Problem]:
    """Yield the findings for a share without administrators. They are only notes, because the owner may have chosen
    these rights."""
    seen = f"any writer can change the ACL of {folder}"
    if "open" in faults:
        yield Problem(TOP_OPEN, "samba", _open(name), seen, advise_edit(NAME_ADMINS, UP), Severity.NOTICE)
    if "narrow" in faults:
        advice = advise_decision(f"{NAME_ADMINS}, so that an administrator can repair it", "samba")
        yield Problem(TOP_NARROW, "samba", _narrow(name), seen, advice)


def _with_admins(name: str, folder: str, faults: list[str]) -> Iterator[Problem]:
    mend = Advice("to mend that", UP)
    if "changeable" in faults:
        what = f"a user can lock all others out of the share {name}"
        yield Problem(TOP_CHANGEABLE, "samba", what, f"users can change the ACL of {folder}", mend)
    if "open" in faults:
        yield Problem(TOP_OPEN, "samba", _open(name), f"the mode of {folder} allows that", mend)
    if "narrow" in faults:
        advice = advise_decision("if that is not meant, have an administrator of the share repair it", "samba")
        yield Problem(TOP_NARROW, "samba", _narrow(name), f"see the ACL of {folder}", advice)


def _narrow(name: str) -> str:
    return f"the top folder of the share {name} gives some users less than the share's lists do"


def _open(name: str) -> str:
    return f"each login on a node can reach the files of the share {name}"
