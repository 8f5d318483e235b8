"""Reads from a look what is installed on a node, and compares it with what `up` would install. `look.sh` beside this
file prints it."""

from __future__ import annotations

from collections.abc import Callable
from functools import cached_property, partial
from typing import Any

from attrs import evolve, frozen

from orchestrator.config import Config, replication_address
from orchestrator.errors import ConfigError
from orchestrator.subjects.fencing.all_arbiters import arbiter_facts
from orchestrator.subjects.installation.archive import content_digest
from orchestrator.subjects.installation.hand_over import hand_over_files
from orchestrator.subjects.installation.settings import settings_digest
from orchestrator.subjects.rehearsal.record import parse_record
from orchestrator.text.output_sections import OutputSections, parse_seconds
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.installation import Installation, Installed, NodeLogin, NodePlatform, RebootNote
from states.model.lifetime import Lifetime

LOOK_SCRIPT = read_scripts("subjects/installation/look.sh")


@frozen(slots=False, eq=False)
class ExpectedInstallation:
    """What one node should have. Each digest is worked out once, and only if a node has that part."""

    config: Config
    node: str

    @cached_property
    def program(self) -> str:
        """The digest of this program."""
        from orchestrator.subjects.installation.program import program_digest

        return program_digest()

    @cached_property
    def settings(self) -> str:
        """The digest of the nodes' cluster.toml, and of the files that it names."""
        return settings_digest(self.config)

    @cached_property
    def hand_over(self) -> str:
        """The digest of this node's script and unit."""
        return content_digest(hand_over_files(self.config, self.node))


def facts_reader(config: Config | None, node: str) -> Callable[[OutputSections], dict[str, Any]]:
    """Return the function that reads this subject's fields of NodeFacts."""
    return partial(installation_facts, expected=None if config is None else ExpectedInstallation(config, node))


def installation_facts(sections: OutputSections, expected: ExpectedInstallation | None) -> dict[str, Any]:
    """Return the fields of NodeFacts that describe what is installed on a node, and its tickets."""
    tickets = tuple((name[7:], text) for name, text in sections.found.items() if name.startswith("ticket "))
    text = sections.get("installation")
    if expected is None or (text is None and not expected.config.hands_over):
        return {"tickets": tickets}
    lines = [line.partition(" ")[::2] for line in (text or "").splitlines()]
    said, config = dict(lines), expected.config
    cluster, *resources = said.get("owner", "").split() or [""]
    on_nodes, stores = config.supervise.on_nodes, expected.node in config.storage_nodes
    lacks = [name for word, name in lines if word == "lacks" and stores and config.hands_over]
    lacks += ["a host key in /etc/ssh"] if on_nodes and "host-key" not in said else []
    found = Installation(
        cluster,
        tuple(resources),
        _compare(said.get("program"), on_nodes, lambda: expected.program),
        _compare(said.get("settings"), on_nodes, lambda: expected.settings),
        _compare(said.get("armed"), config.hands_over and stores, lambda: expected.hand_over),
        "runs" in said,
        _login_of_node(config, expected.node, said) if on_nodes else None,
        said.get("admits", ""),
        tuple(lacks),
        _reboot_note(said.get("peer-reboots", "").split()),
    )
    found = _add_platform_and_losses(found, said, expected) if on_nodes else found
    found = evolve(found, needs_account=on_nodes and _needs_account(config, said.get("account", "")))
    found = evolve(found, settings_digest=said.get("settings", ""), program_digest=said.get("program", ""))
    found = evolve(found, supervisor_pid=said.get("runs", ""), lifetime=Lifetime.parse(said.get("lifetime", "")))
    # the program of an earlier release makes none
    if config.supervise.rehearses and stores and ("rehearsal" in said or found.program is Installed.SAME):
        found = evolve(found, rehearsal=parse_record(said.get("rehearsal", ""), sections.ended))
    asked = parse_seconds(said["power-asked"]) if "power-asked" in said else None
    return {
        "tickets": tickets,
        "installation": found,
        "leaving": "leaving" in said,
        "power_asked": asked,
        **({} if text is None else arbiter_facts(said, config, expected.node)),
    }


def _add_platform_and_losses(found: Installation, said: dict[str, str], expected: ExpectedInstallation) -> Installation:
    """Add the node's platform, and the keys or the interpreter that it has lost. A part counts as installed only while
    its keys or its interpreter are there."""
    words = said.get("platform", "").split()
    platform = NodePlatform(*words) if len(words) == 4 and expected.node in expected.config.storage_nodes else None
    found = evolve(
        found, platform=platform, keys_gone_from=said.get("keys-gone", ""), python_gone=said.get("python-gone", "")
    )
    if found.admits and (found.keys_gone_from or "keys-noted" not in said):
        found = evolve(found, admits="other keys")
    if found.python_gone and found.program is Installed.SAME:
        found = evolve(found, program=Installed.OTHER)
    return found


def _reboot_note(words: list[str]) -> RebootNote | None:
    return RebootNote(words[0], words[1], parse_seconds(words[2])) if len(words) == 3 else None


def _compare(digest: str | None, wished: bool, expected: Callable[[], str]) -> Installed:
    if digest is None:
        return Installed.NO
    try:
        return Installed.SAME if wished and digest == expected() else Installed.OTHER
    except ConfigError:  # `up` says which file cannot be read, when it comes to copying it
        return Installed.OTHER


def _login_of_node(config: Config, node: str, said: dict[str, str]) -> NodeLogin:
    address, port = config.ssh_endpoint_on_nodes(node)
    served = (one.address.partition("/")[0] for one in config.service.values() if one.address)
    addresses = tuple(dict.fromkeys((address, replication_address(config, node), *served)))
    host_key, public_key = (" ".join(said.get(name, "").split()[:2]) for name in ("host-key", "key.pub"))
    # with the account, the login is the same for all who ask, whatever their own user is
    word, _, owner = said.get("account", "").partition(" ")
    return NodeLogin(node, owner or config.ssh.user, addresses, port, host_key, public_key, word == "made")


def _needs_account(config: Config, noted: str) -> bool:
    """If sshd has refused the account, the nodes use the owner's login for as long as that may keep its sudo."""
    is_refusal_accepted = noted == "refused" and config.prepare.sudo_without_password is not False
    return config.ssh.user != "root" and not noted.startswith("made ") and not is_refusal_accepted
