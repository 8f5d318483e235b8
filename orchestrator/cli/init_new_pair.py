"""The questions of `orchestrate init` for two blank servers. Each one has an option that answers it."""

from __future__ import annotations

import re
import secrets
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from ipaddress import ip_address, ip_interface
from pathlib import Path
from typing import TypeVar

import anyio
import click
from attrs import evolve, frozen

from orchestrator.cli import init_safeguards as safeguards
from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import make_transport
from orchestrator.cli.passwords import read_password
from orchestrator.config import load
from orchestrator.config.validate import why_no_cluster_name
from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import ConfigError, UserDeclinedError
from orchestrator.subjects.adoption.generate_config import SshDestination, ssh_only_config
from orchestrator.subjects.preparation.hardware import (
    FoundDisk,
    Hardware,
    Network,
    has_own_cards,
    parse_hardware,
    replication_network,
    shared_networks,
)
from orchestrator.subjects.preparation.look import ask_servers
from orchestrator.subjects.preparation.new_config import (
    LEAST_GFS2_MIB,
    Address,
    FencingChoice,
    NewPair,
    default_name,
    remarks_on,
    render_new_pair,
)
from orchestrator.subjects.shares.validate import why_no_new_share
from states.model.size_format import format_size
from states.model.sizes import MIB

Answer = TypeVar("Answer")
IPMI_PORT, LAST_PORT = 623, 65535
HOST_NAME = re.compile(r"([\w-]+\.)*(?!\d+\.?$)[\w-]+\.?", re.ASCII)
"""A name that ends in a number is a mistyped address."""
LAYOUT = """\
Usually one server serves, and the other one takes over. That is simpler, and suits most offices.
Both can serve at once, on GFS2. That needs a BMC in each. To compare: orchestrate explain choosing
Shall both servers serve?"""
FENCING = """\
Both servers write to one file system, so each needs a fence agent that switches the other one off.
The addresses of both BMCs (iDRAC, iLO, IPMI), that of {first} first"""
NEEDS_FENCING = """\
both servers can serve only with fence agents, because GFS2 waits until a lost server is off.
  Name both BMCs. For another agent, name any two addresses, and change the `fence` lines before `up`.
  With a witness or with nothing, let one server serve: type `init` with --one-serves"""
PROTECTION = """\
A server takes over only if it is sure that the other one has stopped. Type one of these:
  the addresses of both BMCs (iDRAC, iLO, IPMI), that of {first} first
  USER@HOST of a witness, which is any third device with an SSH login
  none, to confirm each take-over yourself
BMCs or witness"""


@frozen
class NewPairOptions:
    """What the command line has answered."""

    disk: tuple[str, ...] = ()
    both_serve: bool | None = None
    address: tuple[str, ...] = ()
    replication: str | None = None
    bmc: tuple[str, ...] = ()
    bmc_user: str | None = None
    password_stdin: bool = False
    witness: str | None = None
    name: str | None = None
    share: str | None = None
    alerts: str | None = None
    backup_to: str | None = None


def require_usable_options(given: NewPairOptions) -> None:
    """Check the options that can be judged without the servers, so that no answer is typed in vain. Raises
    ConfigError."""
    if given.name and (why := why_no_cluster_name(given.name, has_filesystem=bool(given.both_serve))):
        raise ConfigError(f"the pair cannot be called {given.name}: {why}\n  Type the same with another --name")
    if given.share and (why := why_no_new_share(given.share)):
        raise ConfigError(f"--share: {why}\n  Type the same with another name")
    if given.alerts:
        safeguards.alerts_table(given.alerts)
    if given.backup_to:
        safeguards.backup_table(given.backup_to)


def write_new_pair(path: Path, typed: Mapping[str, SshDestination], given: NewPairOptions) -> list[str]:
    """Look, ask, and write the file. Returns remarks. Raises ConfigError and UserDeclinedError."""
    pair = ask_about_pair(look_at_blank_servers(typed), typed, given)
    tables = ask_about_safeguards(given)
    try:
        with owner_only_umask(), path.open("x", encoding="utf-8") as file:
            file.write(render_new_pair(pair) + safeguards.safeguard_lines(*tables))
    except OSError as error:
        raise ConfigError(f"{path} cannot be written: {error.strerror}") from error
    try:
        load(path)
    except ConfigError as error:
        path.unlink()
        raise ConfigError(f"nothing was written, because an answer does not fit:\n{error}") from error
    size = format_size(pair.share_kib)
    return [
        f"The share {pair.share} gets {size}, and its copy goes over {pair.replication}.",
        *(
            []
            if pair.both_serve or pair.has_versions
            else ["A fifth of the smaller disk stays free for the snapshots of backups."]
        ),
        *remarks_on(pair),
        *safeguards.remarks_on_safeguards(*tables),
    ]


def look_at_blank_servers(typed: Mapping[str, SshDestination]) -> tuple[Hardware, ...]:
    """Read the servers' hardware, show it, and return it. Raises ConfigError."""
    servers = run_with_notice_on_terminal("reading their disks and networks", partial(_read_hardware, typed))
    _say(f"{' and '.join(typed)} have no DRBD resource, so this describes a new file server.")
    for server in servers:
        _say(*_describe(server))
    return servers


def ask_about_safeguards(given: NewPairOptions) -> tuple[str | None, str | None]:
    """Ask where alerts and backups go, and return the arguments of `safeguard_lines`. There is no question if --address
    was typed, so that scripts never wait here."""

    def table(question: str, option: str, answer: str | None, read: Callable[[str], str | None]) -> str | None:
        return None if given.address and not answer else _ask(question, option, answer, read, safeguards.LATER)

    return (
        table(safeguards.ALERTS_QUESTION, "--alerts URL", given.alerts, safeguards.alerts_table),
        table(safeguards.BACKUPS_QUESTION, "--backup-to REPOSITORY", given.backup_to, safeguards.backup_table),
    )


def ask_about_pair(
    servers: tuple[Hardware, ...],
    typed: Mapping[str, SshDestination],
    given: NewPairOptions,
    former: Sequence[str] = (),
) -> NewPair:
    """Ask the questions that the options leave open, and return the new pair. `former`: the addresses that the clients
    have used so far. Raises ConfigError and UserDeclinedError."""
    if not (networks := shared_networks(servers)):
        raise ConfigError("the servers have no network in common, so the clients' address cannot move between them")
    if len({one.login for one in servers}) > 1:
        raise ConfigError(f"both servers need the same user, not {' and '.join(one.login for one in servers)}")
    if given.both_serve and given.witness:
        raise ConfigError(NEEDS_FENCING)
    replication = _network_of(servers, given.replication) if given.replication else None
    candidates = [replication] if replication else networks
    if not any(one.version == 4 for one in candidates):
        raise ConfigError(f"the copy needs an IPv4 network that both servers are in, not {candidates[0]}")
    disks = _choose_disks(servers, given.disk)
    both_serve = _choose_layout(given)
    require_usable_options(evolve(given, both_serve=both_serve))
    addresses = _choose_addresses(servers, networks, given.address, former, both_serve=both_serve)
    pair = NewPair(
        servers,
        typed,
        disks,
        addresses,
        replication or replication_network(servers, addresses[0].network),
        _choose_protection(servers, addresses, given, both_serve=both_serve),
        given.name or default_name(list(typed)),
        given.share or "files",
        secrets.token_urlsafe(24),
    )
    if not given.replication and not has_own_cards(servers, pair.replication, pair.clients):
        _confirm_shared_network(pair.replication)
    if both_serve and pair.share_kib < LEAST_GFS2_MIB * MIB:
        raise ConfigError(f"the disks leave {format_size(pair.share_kib)} for GFS2, which needs {LEAST_GFS2_MIB} MiB")
    return pair


def _confirm_shared_network(network: Network) -> None:
    _say("The servers have no cable of their own. Their copy is not encrypted, and has all files and password hashes.")
    question = f"May it go over the clients' network cards, in {network}?"
    _require_terminal(question, f"--replication {network}")
    if not click.confirm(question, err=True):
        raise UserDeclinedError("nothing was written. Join the servers by a cable, with addresses in a new network")


async def _read_hardware(typed: Mapping[str, SshDestination]) -> tuple[Hardware, ...]:
    transport = make_transport(ssh_only_config(typed))
    try:
        answers = await ask_servers(transport, {node: ["look_hardware"] for node in typed})
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()
    if silent := [node for node in typed if node not in answers]:
        raise ConfigError(f"the disks of {silent[0]} cannot be read.\n  Log in there, and try: sudo lsblk")
    return tuple(parse_hardware(*one) for one in answers.items())


def _say(*lines: str) -> None:
    click.echo("\n".join(lines), err=True)


def _describe(server: Hardware) -> list[str]:
    bmc = server.bmc_address or ("found, but not its address" if server.has_bmc else "none found, but you can name one")
    return [
        f"{server.node}:",
        *(f"  disk      {_name_of(one)} {one.used or one.about.contents}" for one in server.disks),
        *(f"  network   {one.address} on {one.card}" for one in server.addresses),
        f"  BMC       {bmc}",
        f"  watchdog  {server.watchdog or 'none found (only a pair with a witness uses one)'}",
    ]


def _name_of(disk: FoundDisk) -> str:
    return f"{disk.device} ({', '.join((format_size(disk.kib), *disk.about.traits))})"


def _ask(question: str, option: str, given: str | None, read: Callable[[str], Answer], default: str = "") -> Answer:
    """Return the `given` answer as `read` parses it, or else ask for one. `read` raises ConfigError for a wrong answer,
    and a person is then asked again."""
    if given:
        return read(given)
    _require_terminal(question, option)
    while True:
        try:
            return read(click.prompt(question, default=default or None, err=True).strip())
        except ConfigError as error:
            _say(str(error))


def _require_terminal(question: str, option: str) -> None:
    if not sys.stdin.isatty():
        raise ConfigError(
            f"stdin is no terminal, so nobody can answer: {question.splitlines()[-1]}\n  Type the same with {option}\n"
            "  A script needs --disk and --address. For BMCs, it also needs --bmc, --bmc-user and --password-stdin."
        )


def _choose_disks(servers: Sequence[Hardware], given: tuple[str, ...]) -> dict[str, FoundDisk]:
    free = {server.node: [one for one in server.disks if not one.used] for server in servers}
    for node in (node for node, disks in free.items() if not disks):
        raise ConfigError(
            f"{node} has no free disk.\n  To give up all that is on a disk, type there: sudo wipefs -a DISK\n"
            "  To keep its data: orchestrate explain existing-data"
        )
    if given or any(len(disks) > 1 for disks in free.values()):
        question = f"The disk that `up` may overwrite; if the names differ, that of {servers[0].node} first"
        chosen = _ask(question, "--disk DISK", " ".join(given), partial(_named_disks, servers))
        if given or all(one.about.is_blank for one in chosen.values()):
            return chosen
    else:
        chosen = _named_disks(servers, " ".join(disks[0].device for disks in free.values()))
    for node, one in chosen.items():
        if not one.about.is_blank:
            _say(f"{_name_of(one)} on {node} {one.about.contents}. It may be an encrypted disk, or an archive.")
    question = f"May `up` overwrite {' and '.join(f'{one.device} on {node}' for node, one in chosen.items())}?"
    _require_terminal(question, " ".join(dict.fromkeys(f"--disk {one.device}" for one in chosen.values())))
    if not click.confirm(question, err=True):
        raise UserDeclinedError("nothing was written")
    return chosen


def _named_disks(servers: Sequence[Hardware], text: str) -> dict[str, FoundDisk]:
    names, chosen = text.replace(",", " ").split(), {}
    if len(names) not in (1, 2):
        raise ConfigError("name one disk for both servers, or one for each")
    for server, name in zip(servers, (names[0], names[-1]), strict=True):
        disk = next((one for one in server.disks if {name, f"/dev/{name}"} & {one.device, *one.links}), None)
        if disk is None or disk.used:
            raise ConfigError(f"{name} on {server.node} {disk.used if disk else 'is no whole disk'}")
        chosen[server.node] = disk
    if len({one.sector_bytes for one in chosen.values()}) > 1:
        sizes = " and ".join(str(one.sector_bytes) for one in chosen.values())
        raise ConfigError(f"the disks have sectors of {sizes} bytes, and need the same size")
    return chosen


def _choose_layout(given: NewPairOptions) -> bool:
    """Return whether both servers serve. There is no question if --address or --witness was typed, so that scripts
    never wait here."""
    if given.both_serve is not None:
        return given.both_serve
    return not (given.address or given.witness) and sys.stdin.isatty() and click.confirm(LAYOUT, err=True)


def _choose_addresses(
    servers: Sequence[Hardware],
    networks: Sequence[Network],
    given: tuple[str, ...],
    former: Sequence[str],
    *,
    both_serve: bool,
) -> tuple[Address, ...]:
    where = " or ".join(map(str, networks))
    if both_serve:
        question, option = f"Two free addresses for the clients, in {where}", "--address ADDRESS --address ADDRESS"
        read_two = partial(_two_clients_addresses, servers)
        return _ask(question, option, " ".join(given), read_two, _if_accepted(read_two, former[:2]))
    if len(given) > 1:
        _say(f"One server serves, so only {given[-1]} is used. To let both serve, add --both-serve.")
    question, last = f"A free address for the clients, in {where}", given[-1] if given else None
    read_one = partial(_clients_address, servers)
    return (_ask(question, "--address", last, read_one, _if_accepted(read_one, former[:1])),)


def _if_accepted(read: Callable[[str], object], words: Sequence[str]) -> str:
    """The words as the default of a question, or no default if they would be a wrong answer."""
    try:
        read(" ".join(words))
    except ConfigError:
        return ""
    return " ".join(words)


def _two_clients_addresses(servers: Sequence[Hardware], text: str) -> tuple[Address, ...]:
    addresses = tuple(_clients_address(servers, word) for word in text.replace(",", " ").split())
    if len(addresses) != 2 or addresses[0] == addresses[1]:
        raise ConfigError(f"two different addresses were expected, one for each server, not {text}")
    if addresses[0].network != addresses[1].network:
        raise ConfigError(f"every client has to reach both addresses, so both belong in {addresses[0].network}")
    return addresses


def _network_of(servers: Sequence[Hardware], text: str) -> Network:
    try:
        address = ip_interface(text).ip
    except ValueError as error:
        raise ConfigError(f"{text} is no IP address") from error
    networks = shared_networks(servers)
    if (network := next((one for one in networks if address in one), None)) is None:
        raise ConfigError(f"{text} is not in {' or '.join(map(str, networks))}")
    return network


def _clients_address(servers: Sequence[Hardware], text: str) -> Address:
    network, address = _network_of(servers, text), ip_interface(text).ip
    owners = {one.address.ip: server.node for server in servers for one in server.addresses}
    owners |= {ip_address(one.bmc_address): f"the BMC of {one.node}" for one in servers if one.bmc_address}
    owners |= dict.fromkeys((network.network_address, network.broadcast_address), "the network itself")
    if address in owners:
        raise ConfigError(f"{address} belongs to {owners[address]}. The clients need an address that no machine has")
    return ip_interface(f"{address}/{network.prefixlen}")


def _choose_protection(
    servers: Sequence[Hardware], clients: Sequence[Address], given: NewPairOptions, *, both_serve: bool
) -> FencingChoice:
    if given.bmc and given.witness:
        raise ConfigError("type either --bmc or --witness. You can add the other one to the file")
    found = [one.bmc_address for one in servers]
    # BMCs that were never set up all report their maker's address
    offered = " ".join(found) if all(found) and len(set(found)) == len(found) else ""
    is_script = given.bmc_user or not sys.stdin.isatty()
    known = given.witness or " ".join(given.bmc) or (offered if is_script else "")
    if not known and all(found) and not offered:
        _say(f"Both BMCs report the address {found[0]}. Give each one an address of its own in its set-up.")
    options = "--bmc ADDRESS --bmc ADDRESS" + ("" if both_serve else ", or --witness USER@HOST, or --witness none")
    question, read = (FENCING, _named_bmcs) if both_serve else (PROTECTION, _named_protection)
    own = {name for server in servers for name in (server.node, *(str(one.address.ip) for one in server.addresses))}
    taken = dict.fromkeys(own, "one of the two servers") | {
        str(one.ip): "an address for the clients" for one in clients
    }

    def read_and_check(text: str) -> FencingChoice:
        named = read(servers, text)
        for one in filter(None, (named.witness, *named.bmcs.values())):
            _require_usable_address(one, taken)
        return named

    chosen = _ask(question.format(first=servers[0].node), options, known, read_and_check, offered)
    if not chosen.bmcs:
        return chosen
    user = _ask("The user of the BMCs", "--bmc-user", given.bmc_user or chosen.bmcs[servers[0].node].user, str)
    password = read_password("The password of the BMCs", from_stdin=given.password_stdin, twice=False)
    return FencingChoice({node: evolve(one, user=one.user or user) for node, one in chosen.bmcs.items()}, password)


def _require_usable_address(device: SshDestination, taken: Mapping[str, str]) -> None:
    """Raise ConfigError unless a BMC or a witness can have this address. `taken`: the addresses that are in use, each
    with what uses it."""
    try:
        host = str(ip_address(device.host))
    except ValueError:
        if not HOST_NAME.fullmatch(host := device.host):
            raise ConfigError(f"{host} is no IP address or host name") from None
    if device.port > LAST_PORT:
        raise ConfigError(f"{device.port} is no port")
    if host in taken:
        raise ConfigError(f"{host} is {taken[host]}. A BMC or a witness has an address of its own")


def _named_bmcs(servers: Sequence[Hardware], text: str) -> FencingChoice:
    if len(text.replace(",", " ").split()) < 2:
        raise ConfigError(NEEDS_FENCING)
    return _named_protection(servers, text)


def _named_protection(servers: Sequence[Hardware], text: str) -> FencingChoice:
    if text.lower() == "none":
        return FencingChoice()
    named = [SshDestination.parse(word) for word in text.replace(",", " ").split() if not word.endswith("@")]
    if len(named) == 1 and named[0].user:
        return FencingChoice(witness=named[0])
    if len(named) != 2 or len({(one.host, one.port or IPMI_PORT) for one in named}) < 2 or "/" in text:
        raise ConfigError(f"two different addresses of BMCs, USER@HOST or none was expected, not {text}")
    return FencingChoice({server.node: one for server, one in zip(servers, named, strict=True)})
