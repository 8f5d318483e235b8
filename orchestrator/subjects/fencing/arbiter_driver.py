"""What an arbiter needs on the nodes and in cluster.toml, and the driver for clusters in which a lost node has to be
off."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import cache

from attrs import Factory, frozen

from orchestrator.config.sections import Config
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments


@frozen
class ArbiterDriver:
    """`handler`: the text of orchestrate-fence. `summary`: what `check` says of fencing. `problems`: mistakes in
    cluster.toml, each as `key: what was expected`. `look_script`: it defines `look_NAME`, with the arbiter's name.
    `parsers`: by the field of NodeFacts that each one fills."""

    handler: Callable[[Config], str]
    summary: Callable[[Config], str]
    problems: Callable[[Config], Iterable[str]] = lambda _: ()
    look_script: str = ""
    parsers: Mapping[str, Callable[[dict[str, str], Config, str], object]] = Factory(dict)


HEAD = """\
#!/bin/sh
# orchestrate-fence keeps a lost node from writing. Written by orchestrate.
# Its source, with comments, is in orchestrator/subjects/fencing/handler.
"""


@cache
def join_handler(*arbiter_files: str, settings: str = "") -> str:
    """Return the handler's script: the common files around those of one arbiter. The comments are left out, because
    every look reads the program."""
    names = ("common", "power", "stop_locks", "flap", "shared_file_system", "service")
    common = (f"subjects/fencing/handler/{name}.sh" for name in names)
    script = read_scripts(*common, *arbiter_files, "subjects/fencing/handler/modes.sh")
    return HEAD + settings + strip_shell_comments(script)


# The driver for clusters in which a lost node has to be off. Each node's own section says whether an agent or a
# person switches it off, so one handler does for both.


def _summary(config: Config) -> str:
    if not config.above_drbd:
        return "none, because there is no [filesystem.NAME] and no [service.NAME]"
    if missing := [f"[node.{name}.fence]" for name in config.storage_nodes if config.node[name].fence is None]:
        return f"none, because there is no {' and no '.join(missing)}"
    if not config.arbiter.switches_off:
        return "a lost node is switched off by hand"
    if config.has_services:
        return "a supervisor, or the command `fence`, switches a lost node off"
    return "a lost node is switched off automatically"


POWER_DRIVER = ArbiterDriver(handler=lambda _: join_handler("subjects/fencing/handler/agents.sh"), summary=_summary)
