"""Gives DRBD a helper that still works after the host name has changed.

The kernel starts the fence handler through drbdadm, which finds a node in DRBD's files only by its host name.
"""

from __future__ import annotations

import shlex

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.kept_part import Difference, PartState

SCRIPT = read_scripts("subjects/fencing/drbd_helper.sh")
PROGRAM = """\
#!/bin/sh
# {notice}
# Runs drbdadm, or a program that is given by its path, under the host name that DRBD's files have for this node.
case $1 in /*) ;; *) set -- /sbin/drbdadm "$@" ;; esac
read -r name </proc/sys/kernel/hostname
case $name in {names}) exec "$@" ;; esac
exec unshare -u sh -c 'echo "$0" >/proc/sys/kernel/hostname && exec "$@"' {node} "$@"
"""


def helper_text(config: Config, node: str) -> str:
    """Return the helper of one node. It leaves the name of any node alone, so that a copy of this system disk in the
    other server does not fence its own machine."""
    names = " | ".join(map(shlex.quote, config.node_names))
    return PROGRAM.format(notice=GENERATED_FILE_NOTICE, names=names, node=shlex.quote(node))


async def _look(question: Question) -> Answer:
    config, transport = question.config, question.remote.transport
    nodes = question.storing if config.arbiter.fences and not config.cluster.uses_cman else ()
    said = await ask_each(
        nodes, lambda node: call_node(transport, node, SCRIPT, ("look_drbd_helper", helper_text(config, node)))
    )
    words = "Fencing on {} still works if its host name changes.".format
    return Answer(
        differences=(Difference.of(node, PartState.DIFFERENT, words(node)) for node in said if output_of(said[node]))
    )


async def _apply(work: PartWork) -> None:
    await work.call(SCRIPT, ("install_drbd_helper", helper_text(work.config, work.node)))


DRBD_HELPER = KeptPart("helper of DRBD", _look, _apply)
