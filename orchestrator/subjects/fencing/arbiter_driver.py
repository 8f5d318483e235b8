"""What an arbiter needs outside `states`: on the nodes, and in cluster.toml."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from attrs import Factory, frozen

from orchestrator.config.sections import Config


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
