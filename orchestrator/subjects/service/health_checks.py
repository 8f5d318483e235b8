"""The checks of a [service.NAME] as calls into `health_checks.sh`, and what their output means. Pure."""

from __future__ import annotations

import ipaddress
import math
import re
import shlex

from attrs import frozen

from orchestrator.config import Config
from orchestrator.subjects.service.section import URL, ServiceSection
from orchestrator.text.output_sections import BUSY_LINE
from orchestrator.text.read_shell_scripts import NFS_REQUEST, SMB_REQUEST, read_scripts
from states.model.distributions import full_systemd_unit_name
from states.model.service_checks import CheckOutcome, CheckReply, CheckRound, CheckRoute

SCRIPT = read_scripts("node/load.sh", "subjects/service/health_checks.sh")
SMB_PORT, NFS_PORT = 445, 2049
PORT_OF_UNIT = {
    "smbd.service": SMB_PORT,
    "smb.service": SMB_PORT,
    "nfs-server.service": NFS_PORT,
    "nfs-kernel-server.service": NFS_PORT,
}
TIMED_OUT, NOT_FOUND = (124, 137), (126, 127)
"""Exit codes of `timeout`, and of a shell."""

REQUEST_OF_PORT = {SMB_PORT: SMB_REQUEST, NFS_PORT: NFS_REQUEST}


@frozen
class HealthCheck:
    """One check of a service. `name`: for people. `call`: the function on the node, and its arguments after the number.
    `port`: set for a check that any answer of that port passes."""

    name: str
    call: tuple[str, ...]
    http: bool = False
    automatic: bool = False
    port: int = 0


def has_health_checks(section: ServiceSection) -> bool:
    """Whether the service has an address, and automatic or explicit checks."""
    return bool(section.address) and (section.check.automatic or section.check.has_explicit_checks)


def checked_addresses(config: Config) -> dict[str, ServiceSection]:
    """Return everything that the other node checks: each service by its name, and each address of ctdb by the address,
    as a service of smbd."""
    resource = next((config.above_drbd[one.filesystem].resource for one in config.share.values() if one.filesystem), "")
    of_ctdb = {
        str(ipaddress.ip_interface(one).ip): ServiceSection(resource, address=one, units=["smbd"])
        for one in (config.samba.addresses if resource else ())
    }
    return {name: one for name, one in config.service.items() if has_health_checks(one)} | of_ctdb


def health_checks_of(section: ServiceSection) -> tuple[HealthCheck, ...]:
    """Return the checks of a service: those in cluster.toml, and the automatic ones for its units."""
    wished, address = section.check, section.address.partition("/")[0]
    brought = [
        PORT_OF_UNIT[unit]
        for unit in map(full_systemd_unit_name, section.units)
        if unit in PORT_OF_UNIT and wished.automatic
    ]
    ports = (
        HealthCheck(
            f"port {port} of {address}",
            ("ask_tcp", str(port), REQUEST_OF_PORT.get(port, "")),
            automatic=port not in wished.ports,
            port=port,
        )
        for port in dict.fromkeys((*wished.ports, *brought))
    )
    commands = (
        HealthCheck(f"command {number}", ("ask_command", command)) for number, command in enumerate(wished.commands, 1)
    )
    return (*ports, *map(_health_check_for_url, wished.urls), *commands)


def _health_check_for_url(url: str) -> HealthCheck:
    """Return the HTTP or HTTPS check for a URL. The connection goes to the service's address, whichever host the URL
    names. A query may hold a secret, so no message has it."""
    found = URL.fullmatch(url)
    if found is None:
        raise ValueError(f"no URL: {url!r}")
    host, secure = found["host"], found["scheme"] == "https"
    named = f"{host}:{found['port']}" if found["port"] else host
    path = (found["path"] or "/").partition("#")[0]
    request = f"GET {path} HTTP/1.1\\r\\nHost: {named}\\r\\nUser-Agent: orchestrate\\r\\nConnection: close\\r\\n\\r\\n"
    port = found["port"] or ("443" if secure else "80")
    return HealthCheck(
        url.partition("?")[0], ("ask_tls", port, request, host) if secure else ("ask_tcp", port, request), http=True
    )


def health_check_script(section: ServiceSection) -> str:
    """Return the script with which the other node checks the service."""
    calls = [("begin", section.address.partition("/")[0], str(section.check.timeout))]
    lines = [
        *map(shlex.join, calls),
        *(shlex.join((one.call[0], str(at), *one.call[1:])) for at, one in enumerate(health_checks_of(section))),
    ]
    return "\n".join((SCRIPT, *lines, "printf '==asked\\n'"))


def health_check_limit_seconds(section: ServiceSection) -> float:
    """Return the longest time that `health_check_script` takes, with a reserve for a busy node."""
    return 20.0 + 3 * len(health_checks_of(section)) * section.check.timeout


def parse_health_check_round(text: str, section: ServiceSection, route: CheckRoute) -> CheckRound | None:
    """Parse the output of `health_check_script`. Returns None if the script checked nothing, or did not finish."""
    head = text.partition("==check ")[0].splitlines()
    ends = {
        int(number): (said, int(code))
        for number, said, code in re.findall(r"^==check (\d+)\n(.*?)\n==code (\d+)$", text, re.M | re.S)
    }
    checks = health_checks_of(section)
    if "==asking" not in head or not text.endswith("==asked\n") or not set(range(len(checks))) <= set(ends):
        return None
    replies = (
        CheckReply(
            one.name,
            *_classify_check_output(one, *ends[at], section.check.timeout),
            one.automatic,
            late=ends[at][1] in TIMED_OUT,
        )
        for at, one in enumerate(checks)
    )
    return CheckRound(
        route,
        section.address.partition("/")[0],
        tuple(replies),
        "==pinged" in head,
        "==unresolved" in head,
        "==neighbour" in head,
        busy=BUSY_LINE in head,
    )


def _classify_check_output(check: HealthCheck, said: str, code: int, limit: int) -> tuple[CheckOutcome, str]:
    last = "".join(filter(str.isprintable, (said.strip().splitlines() or [""])[-1]))[:200]
    if code in NOT_FOUND:
        return CheckOutcome.NOT_ASKED, f"cannot be asked: {last}"
    if check.call[0] == "ask_command":
        how = (
            f"did not end within {limit} s" if code in TIMED_OUT else f"ended with {code}{f': {last}' if last else ''}"
        )
        return (CheckOutcome.FAILED, how) if code else (CheckOutcome.PASSED, "")
    if "connected" not in said.splitlines():
        return (
            (CheckOutcome.REFUSED, "refuses connections")
            if "refused" in said
            else (CheckOutcome.SILENT, "takes no connection")
        )
    status = re.search(r"^HTTP/\S+ (\d{3})", said, re.MULTILINE)
    if code in TIMED_OUT and status is None:
        return CheckOutcome.HUNG, f"takes a connection, and does not answer within {limit} s"
    if not check.http or (status is not None and status[1][0] in "23"):
        return CheckOutcome.PASSED, ""
    return CheckOutcome.REFUSED, f"answers with status {status[1]}" if status else "does not answer in HTTP"


def unit_age_script(section: ServiceSection) -> str:
    """Return the script that prints when the service's units were started. It runs on the node that serves."""
    return f"{SCRIPT}\n{shlex.join(('ages', *map(full_systemd_unit_name, section.units)))}"


def parse_unit_age_seconds(text: str) -> float:
    """Seconds since the youngest unit was started; infinite if that is not known."""
    started = [int(one) / 1e6 for one in re.findall(r"^ActiveEnterTimestampMonotonic=(\d+)$", text, re.MULTILINE)]
    now = re.search(r"^uptime=([\d.]+)$", text, re.MULTILINE)
    return max(0.0, float(now[1]) - max(started)) if started and now else math.inf
