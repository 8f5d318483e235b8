"""Values of cluster.toml that have the right form, and still cannot be meant."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Interface

from orchestrator.config.sections import Config

SAMPLE_BACKUP_PASSWORD = "a-long-random-password"  # noqa: S105 - it is refused
VARIABLE = re.compile(r"\$\{[A-Za-z_][A-Za-z0-9_]*(?::?-[^}]*)?\}|\A\$[A-Z_][A-Z0-9]*_[A-Z0-9_]+\Z")


def sample_password_problems(config: Config) -> Iterator[str]:
    """Yield a problem if the backup has a password that a manual has shown. Its repository still needs that password."""
    if config.backup.password == SAMPLE_BACKUP_PASSWORD:
        yield (
            "backup.password: this password is a published example. Write one of your own, and give it to an existing "
            "repository with `restic key passwd`"
        )


def missing_fencing_warnings(config: Config) -> list[str]:
    """Return a warning for each lack of fencing that `plan` and `up` would refuse, unless the nodes run like this
    already. Each has the form `key: what is wrong. What to do`."""
    if config.cluster.accept_no_fencing:
        return []
    if config.has_gfs2 and not config.arbiter.has_handler:
        return [
            f"node.{name}: `plan` and `up` will refuse to start a file system without fencing. Write a "
            f"[node.{name}.fence]"
            for name in config.storage_nodes
            if config.node[name].fence is None
        ]
    return [
        f"resource.{name}: `plan` and `up` will refuse two Primaries without fencing (rule dual-primary-gate). Write "
        "primaries = 1"
        for name, section in config.resource.items()
        if section.primaries == 2 and name not in config.resources_without_disk_keys and not config.has_gfs2
    ]


def unexpanded_variable_warnings(config: Config) -> list[str]:
    """Return a warning for each secret that looks like the name of a variable, as `key: what is wrong. What to do`. The
    value is not shown, because it may be the secret."""
    return [
        f'{key}: it looks like a variable, but the text is used as it is written. Write {{{source} = "NAME"}} to read '
        f"a {source}"
        for source, found in (("variable", _secret_keys_and_values(config)), ("credential", _secret_paths(config)))
        for key, value in found
        if VARIABLE.search(value)
    ]


def _secret_keys_and_values(config: Config) -> Iterator[tuple[str, str]]:
    for name, node in config.node.items():
        for label, device in node.fence.configured_devices.items() if node.fence is not None else ():
            at = f"node.{name}.fence.device.{label}" if label else f"node.{name}.fence"
            yield from ((f"{at}.options.{key}", value) for key, value in device.options.items())
    yield from ((f"resource.{name}.shared_secret", section.shared_secret) for name, section in config.resource.items())
    for at, backup in (
        ("backup", config.backup),
        *((f"backup_to.{name}", one) for name, one in config.backup_to.items()),
    ):
        yield from ((f"{at}.repository", backup.repository), (f"{at}.password", backup.password))
        yield from ((f"{at}.environment.{name}", value) for name, value in backup.environment.items())
    alerts = config.supervise.alerts
    yield from (("supervise.alerts.webhook", alerts.webhook), ("supervise.alerts.heartbeat", alerts.heartbeat))
    yield from (("supervise.alerts.apprise", url) for url in alerts.apprise)


def _secret_paths(config: Config) -> Iterator[tuple[str, str]]:
    page = config.supervise.page
    yield from {
        "ssh.key": config.ssh.key,
        "supervise.alerts.webhook_secret_file": config.supervise.alerts.webhook_secret_file,
        "supervise.page.token_file": page.token_file,
        "supervise.page.key": page.key,
        "supervise.names.key_file": config.supervise.names.key_file,
    }.items()


def unusable_address_problems(config: Config) -> Iterator[str]:
    """Yield a problem for a service address that no host can have, and for a witness with one of the pair's own
    addresses."""
    owners = {one.replication_address: name for name, one in config.node.items() if one.replication_address}
    for name, service in config.service.items():
        owners[service.address.partition("/")[0]] = f"the service {name}"
        with suppress(ValueError):  # that is a mistake of its own
            address = IPv4Interface(service.address)
            if address.network.prefixlen < 31 and address.ip in (address.network[0], address.network[-1]):
                yield f"service.{name}.address: the address of a host was expected, and {address.ip} stands for its whole network"
    if config.witness is not None and config.witness.address in owners:
        yield f"witness.address: a third device was expected, and this is the address of {owners[config.witness.address]}"
