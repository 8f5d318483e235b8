"""The section [service.NAME.check] of cluster.toml: how to tell that clients are served."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated

from attrs import Factory, frozen

from orchestrator.text.durations import SECONDS

URL = re.compile(
    r"(?P<scheme>https?)://(?P<host>[A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:(?P<port>[0-9]{1,5}))?(?P<path>/[!-\[\]-~]*)?"
)
PORTS = range(1, 65536)
TIMEOUT_SECONDS = range(1, 121)
GRACE_SECONDS = range(86401)


@frozen
class CheckSection:
    """[service.NAME.check]: What the other node [asks at the service's address](../guide/services.md#service-checks).
    The service needs an `address`."""

    ports: list[int] = Factory(list)
    """Each port has to accept a connection. On 445 and 2049, Samba and NFS also have to answer. Values: TCP ports."""
    urls: list[str] = Factory(list)
    """Each has to answer with a status from 200 to 399. Values: `http://` or `https://` URLs."""
    commands: list[str] = Factory(list)
    """Each command has to exit with 0. It runs as root on the other node, with the address in `$ADDRESS`. Values: shell
    commands."""
    timeout: Annotated[int, SECONDS] = 5
    """The time limit for each answer. Values: 1 to 120."""
    grace: Annotated[int, SECONDS] = 60
    """How long the units may need after their start until the checks pass. Values: 0 to 86400."""
    automatic: bool = True
    """Also ping the address, and test Samba and NFS if they are among the `units`. Values: boolean."""

    @property
    def has_explicit_checks(self) -> bool:
        """Whether cluster.toml names a port, a URL or a command to check."""
        return bool(self.ports or self.urls or self.commands)


def check_section_problems(section: CheckSection, address: str) -> Iterator[str]:
    """What is wrong in the section, each as `.key: what was expected`."""
    if section.has_explicit_checks and not address:
        yield ".check: checks are asked at the service's address, so `address` was expected, too"
    for port in section.ports:
        if port not in PORTS:
            yield f".check.ports: a port from 1 to 65535 was expected, found {port}"
    for url in section.urls:
        found = URL.fullmatch(url)
        if found is None or int(found["port"] or 80) not in PORTS:
            yield f'.check.urls: a URL without a user was expected, such as "http://192.0.2.50/health", found {url!r}'
    for command in section.commands:
        if not command.strip() or not command.isprintable():
            yield (
                '.check.commands: a command on one line was expected, such as "pg_isready -h $ADDRESS", found '
                f"{command!r}"
            )
    for key, seconds, allowed in (
        ("timeout", section.timeout, TIMEOUT_SECONDS),
        ("grace", section.grace, GRACE_SECONDS),
    ):
        if seconds not in allowed:
            yield f".check.{key}: {allowed[0]} to {allowed[-1]} seconds were expected, found {seconds}"
