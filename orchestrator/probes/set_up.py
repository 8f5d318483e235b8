"""Weak spots of the set-up. They take long to find and seldom change, so only `check` asks for them."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import partial

from orchestrator.config import Config
from orchestrator.config.doubtful_values import unexpanded_variable_warnings
from orchestrator.config.shared_settings import files_with_any_text
from orchestrator.names import NamePublishError, our_addresses, sorted_addresses
from orchestrator.names.create import create_back_end
from orchestrator.node.redacting_transport import SecretRedactor
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.probes.as_found import as_found_findings
from orchestrator.probes.upkeep import upkeep_findings
from orchestrator.subjects.comparison import findings as comparison_findings
from orchestrator.subjects.domain import findings as domain_findings
from orchestrator.subjects.shares import findings as shares_findings
from orchestrator.subjects.snapshots import findings as snapshots_findings
from orchestrator.tasks import at_once
from states.health.boot_facts import BootFacts
from states.health.cluster_findings import collect_findings
from states.health.corosync_token import token_timeout_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_decision, advise_edit
from states.model.state_enums import Direction

UNEXPANDED_VARIABLE = ProblemKind("unexpanded-variable", Severity.NOTICE)
LEGACY_SSH = ProblemKind("legacy-ssh", Severity.NOTICE)
SECRET_READABLE = ProblemKind("secret-readable", Severity.NOTICE)
PAGE_ONLY_LOCAL = ProblemKind("page-only-local", Severity.NOTICE)
PAGE_UNUSABLE = ProblemKind("page-unusable", Severity.WARNING)
NAME_UNREAD = ProblemKind("name-unread", Severity.WARNING)
STRAY_ADDRESSES = ProblemKind("stray-addresses", Severity.NOTICE)


FindProblems = Callable[[NodeScriptRunner, ClusterFacts], Awaitable[Iterable[Problem]]]
ON_NODES: tuple[FindProblems, ...] = (
    upkeep_findings,
    as_found_findings,
    shares_findings.set_up_findings,
    domain_findings.set_up_findings,
    snapshots_findings.set_up_findings,
    comparison_findings.set_up_findings,
)


async def set_up_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> tuple[Problem, ...]:
    """Find the weak spots of cluster.toml, of this machine, and of the nodes that answer."""
    config = remote.config

    async def ask_in_turn() -> list[Problem]:
        return [one for find in ON_NODES for one in await find(remote, facts)]

    boots, strays, on_nodes = await at_once(
        partial(_read_boot_facts, remote, facts), partial(stray_dns_address_findings, config), ask_in_turn
    )
    return (
        *config_warning_findings(config),
        *legacy_ssh_findings(config),
        *world_readable_findings(config),
        *status_page_access_findings(config),
        *strays,
        *on_nodes,
        *corosync_token_findings(config, boots),
        *collect_findings(config.build_goal(Direction.UP), facts, boots),
    )


def corosync_token_findings(config: Config, boots: tuple[BootFacts, ...]) -> Iterator[Problem]:
    """Report if corosync's time-out does not fit the nodes. This is checked only if every node was seen."""
    stack = config.build_layer_stack()
    if stack is not None and "corosync" in stack.layers.index_by_name and len(boots) == len(config.node_names):
        yield from token_timeout_findings(boots, config.corosync.token, config.node_loss_seconds)


def legacy_ssh_findings(config: Config) -> Iterator[Problem]:
    """A note for each node with `legacy`, which allows old ciphers. It is easily forgotten when the node is
    replaced."""
    for name, node in config.node.items():
        if config.ssh.legacy or node.legacy:
            section = f"[node.{name}]" if node.legacy else "[ssh]"
            yield Problem(
                LEGACY_SSH,
                name,
                "SSH to it also allows SHA-1 key exchanges and CBC ciphers, as sshd 5.3 to 7.4 may need",
                f"legacy = true in {section}",
                advise_decision("use it only over a network that you trust. If its sshd is newer, remove that line"),
            )


def close_config_with_passwords(config: Config) -> bool:
    """Take all rights of other users from cluster.toml, if it has a password and the caller may change it. Returns
    whether that was done. A shared file stays as it is, because other pairs use it."""
    path = config.path
    if path not in files_with_any_text(path, SecretRedactor.from_config(config).known):
        return False
    found = path.stat()
    if not found.st_mode & 0o004 or found.st_uid != os.geteuid() or not os.access(path, os.W_OK):
        return False
    path.chmod(found.st_mode & 0o770)
    return True


def world_readable_findings(config: Config) -> Iterator[Problem]:
    """A note for each file with a password or a private key that every user of this machine may read."""
    section = config.supervise
    named = {
        config.ssh.key,
        section.page.token_file,
        section.page.key or section.page.certificate,
        section.names.key_file,
    }
    files = {config.resolve_path(name) for name in named if name}
    files |= files_with_any_text(config.path, SecretRedactor.from_config(config).known)
    for path in sorted(files):
        mode = path.stat().st_mode if path.exists() else 0  # who needs the file says that it is missing
        if mode & 0o004:
            yield Problem(
                SECRET_READABLE,
                path.name,
                "everybody on this machine may read it, and it has a password or a private key",
                f"{path} has mode {mode & 0o777:04o}",
                Advice("to protect it", ("chmod", "o=", str(path.absolute()))),
            )


def status_page_access_findings(config: Config) -> Iterator[Problem]:
    """What keeps the supervisor's page from other machines, if it listens for them."""
    from orchestrator.supervisor.listeners.http_server import is_loopback
    from orchestrator.web import PageAccessGuard

    section, doorman = config.supervise, PageAccessGuard.from_config(config)
    host = section.listen.rpartition(":")[0]
    missing = [key for key in ("token_file", "certificate") if not getattr(section.page, key)]
    if section.listen and not is_loopback(host) and missing:
        yield Problem(
            PAGE_ONLY_LOCAL,
            "supervise",
            "its page is not shown to other machines, only the metrics are",
            f'listen = "{section.listen}", and no {" and no ".join(missing)} in [supervise.page]',
            advise_decision(
                f"if you want to see the page from elsewhere, write {' and '.join(missing)} into [supervise.page]"
            ),
        )
    for what, read in (
        ("password", doorman.read_password if doorman.token else None),
        ("certificate", doorman.tls_context_factory),
    ):
        try:
            if read is not None:
                read()
        except OSError as error:
            yield Problem(
                PAGE_UNUSABLE,
                "supervise",
                f"its page cannot be shown, because its {what} cannot be used",
                str(error),
                advise_edit("correct the file that [supervise.page] names"),
            )


async def stray_dns_address_findings(config: Config) -> tuple[Problem, ...]:
    """Addresses of the clients' name that belong to no node. A supervisor removes only addresses of its nodes."""
    names = config.supervise.names
    if not names.backend:
        return ()
    try:
        found = await create_back_end(config).read_addresses()
    except NamePublishError as error:
        return (
            Problem(
                NAME_UNREAD,
                "names",
                f"the addresses of {names.name} cannot be read",
                str(error),
                advise_edit(error.remedy or "correct [supervise.names], or the server that it names", CHECK),
            ),
        )
    strangers = sorted_addresses((found or frozenset()) - our_addresses(config))
    if not strangers:
        return ()
    return (
        Problem(
            STRAY_ADDRESSES,
            "names",
            f"{names.name} also has addresses that belong to no node, where clients may find no server",
            ", ".join(map(str, strangers)),
            advise_decision("if they are stale, remove them by hand"),
        ),
    )


async def _read_boot_facts(remote: NodeScriptRunner, facts: ClusterFacts) -> tuple[BootFacts, ...]:
    """What a boot starts, of every node that answered; all at once."""
    seen = await ask_each((node.name for node in facts.nodes if node.reachable), remote.fetch_boot_facts)
    return tuple(seen.values())


def config_warning_findings(config: Config) -> Iterator[Problem]:
    """Secrets that look like variables."""
    for text in unexpanded_variable_warnings(config):
        yield finding_from_warning(UNEXPANDED_VARIABLE, config, text)


def finding_from_warning(kind: ProblemKind, config: Config, text: str) -> Problem:
    """Turn a warning of the configuration into a problem. `text`: as the configuration reports it, `key: what is wrong.
    What to do`."""
    key, _, rest = text.partition(": ")
    what, _, remedy = rest.rpartition(". ")
    return Problem(kind, config.path.name, what, key, advise_edit(remedy[0].lower() + remedy[1:]))
