"""Finds the kernel that a node boots next, and its DRBD. The script on the node is `look_next_kernel.sh`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Iterable, Iterator

from attrs import Factory, define, evolve

from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, script_output
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.next_kernel import NextKernel

SCRIPT = read_scripts("node/look_next_kernel.sh")


async def fetch_next_kernels(remote: NodeScriptRunner, nodes: Iterable[str]) -> tuple[NextKernel, ...]:
    """Ask those of these nodes that need DRBD, all at once. One that cannot tell is left out."""
    asked = [node for node in nodes if remote.expected_resources(node)]
    script = f"{look.SCRIPT}\n{SCRIPT}\nlook_next_kernel ''"
    said = await ask_each(asked, lambda node: script_output(remote.transport, node, script, limit=60.0))
    config, found = remote.config, filter(None, (parse_next_kernel(node, said[node]) for node in asked))
    return tuple(
        evolve(
            one,
            wants_drbd_9=config.cluster.wants_drbd_9,
            refuses_leaks=config.refuses_leaking_kernels and one.node in config.storage_nodes,
        )
        for one in found
    )


def with_kernels(kernel: NextKernel, releases: Iterable[str]) -> NextKernel:
    """Return what a node boots next once it also has these kernels, if its boot loader takes the newest."""
    return evolve(kernel, release=max((kernel.release, *releases), key=_version_sort_key))


def parse_next_kernel(node: str, text: str) -> NextKernel | None:
    """None if the answer was cut off. A node without a kernel in /boot gets it from outside, and is taken to boot the
    same one again."""
    sections = OutputSections.parse(text)
    running, modules, installed = (_sections_of_kind(sections, kind) for kind in ("running", "module", "installed"))
    if not sections.whole or len(running) != 1 or modules.keys() != running.keys():
        return None
    ((now, proc),) = running.items()
    named = (*(sections.get("chosen") or "").split(), _default_of_grub(sections))
    chosen = next((release for name in named if (release := _release_in_name(name, installed))), "")
    release = chosen or max(installed, key=_version_sort_key, default=now)
    loaded = re.match(r"version: (\S+)", proc)
    return NextKernel(
        node,
        release,
        _module_version((installed | modules)[release]),
        now,
        loaded[1] if loaded else _module_version(modules[now]),
        is_guessed=not chosen and len(installed) > 1,
    )


def _sections_of_kind(sections: OutputSections, kind: str) -> dict[str, str]:
    return {name.partition(" ")[2]: text for name, text in sections.found.items() if name.startswith(f"{kind} ")}


def _module_version(said: str) -> str | None:
    return said.removeprefix("has").strip() if said.startswith("has") else None


def _release_in_name(name: str, installed: Collection[str]) -> str:
    """The installed kernel that a path, or the name of a boot entry, ends with; else ""."""
    return max((one for one in installed if name == one or name.endswith(f"-{one}")), key=len, default="")


def _version_sort_key(release: str) -> list[tuple[int, str]]:
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in re.findall(r"[0-9]+|[a-z]+", release)]


@define
class _GrubEntry:
    """An entry of GRUB's menu, or a submenu. `names`: its title, and the other words of its first line."""

    names: list[str]
    image: str = ""
    entries: list[_GrubEntry] = Factory(list)


def _default_of_grub(sections: OutputSections) -> str:
    """The image that GRUB starts if no key is pressed; or the entry's name, if the menu does not have it."""
    menu = sections.get("grub-menu") or ""
    variables = dict(line.partition("=")[::2] for line in (sections.get("grub-variables") or "").splitlines())
    defaults = re.findall(r"^\s*set default=\"?(.*?)\"?\s*$", menu, re.MULTILINE)
    default = next((one for one in reversed(defaults) if "next_entry" not in one), "0")
    wanted = variables.get("next_entry") or (variables.get("saved_entry") if "saved_entry" in default else default)
    entry = _parse_grub_menu(menu)
    for name in (wanted or "0").split(">"):
        found = next(_entries_called(entry, name), None)
        if found is None:
            return name
        entry = found
    return entry.image


def _entries_called(menu: _GrubEntry, name: str) -> Iterator[_GrubEntry]:
    return (one for number, one in enumerate(menu.entries) if name == str(number) or name in one.names)


def _parse_grub_menu(text: str) -> _GrubEntry:
    open_blocks = [_GrubEntry([])]
    for line in text.splitlines():
        word, _, rest = line.strip().partition(" ")
        if word in ("menuentry", "submenu", "function"):
            entry = _GrubEntry(_quoted_words(rest))
            if word != "function":
                open_blocks[-1].entries.append(entry)
            open_blocks.append(entry)
        elif word == "linux":
            open_blocks[-1].image = rest
        elif word == "}" and len(open_blocks) > 1:
            open_blocks.pop()
    return open_blocks[0]


def _quoted_words(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:  # a quote that ends on another line
        return text.split()
