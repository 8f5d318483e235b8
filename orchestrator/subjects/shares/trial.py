"""Finds shares and exports that refuse every client on the nodes that serve them, and shares that would on a standby.

Samba loads a share's modules, finds its forced user and opens its folder only when a client connects. So neither
`testparm` nor a running smbd shows such a fault.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Container, Iterator, Mapping
from ipaddress import ip_address, ip_interface
from pathlib import PurePath

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.subjects.samba.share_lines import admits_guests, has_guest_option, share_lines
from orchestrator.subjects.shares.section import ShareSection, option_id
from orchestrator.subjects.shares.visit import SCRIPT as VISIT_SCRIPT
from orchestrator.subjects.shares.visit import Visit
from orchestrator.text.config_syntax_helpers import ini_section, join_nonempty_lines
from orchestrator.text.node_records import RUN
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.health.unserved import (
    closed_folder_problem,
    refusing_share_problem,
    unreached_share_problem,
    untried_shares_problem,
    usual_clients_refused_problem,
)
from states.model.facts import ClusterFacts, NodeFacts
from states.model.problem import Problem, Severity
from states.model.remedy import CHECK, advise_repair
from states.model.state_enums import DiskState, Layer, Role
from states.subjects.shares.entrance import (
    Entrance,
    Interface,
    Refusal,
    advise_admitting,
    refusal_at_service,
    refusal_of_everybody,
    refusal_under_ctdb,
)

LISTENER = re.compile(r"\s\[?([0-9a-f.:]+)\]?(?:%\S+)?:445\s")
NODE_ADDRESS = re.compile(r"^\d+: ([^\s@]+)\S*\s+inet6? (\S+)", re.MULTILINE)


def parse_entrance(node: str, sections: OutputSections) -> Entrance:
    """A node that has printed nothing has no obstacle."""
    settings = dict(line.partition(" = ")[::2] for line in (sections.get("entrance") or "").splitlines())
    bound = tuple(map(ip_address, LISTENER.findall(sections.get("bound") or "")))
    devices = {ip_interface(one): name for name, one in NODE_ADDRESS.findall(sections.get("addresses") or "")}
    return Entrance(node, settings, bound, devices)


def entrance_problems(config: Config, entrance: Entrance, *, serves: bool) -> Iterator[Problem]:
    """Yield a problem for each share that clients do not reach, or a note if only unusual or routed clients can."""
    addresses, lists = _addresses_of(config), entrance.host_lists
    at_address = _refusal_at_addresses(config, entrance, serves=serves)
    for name, share in config.share.items():
        has_guests = bool(share.guests) or has_guest_option(share)
        if found := refusal_of_everybody(entrance, serves=serves, has_guests=has_guests) or at_address:
            yield unreached_share_problem(name, entrance.node, found.evidence, found.advice, is_now=found.is_now)
    networks = [one.network for one in addresses if one.network.num_addresses > 2]
    node = entrance.node
    if unusual := entrance.unusual_options:
        advice = advise_repair(node, f"on {node}, remove that from smb.conf, and restart smbd if it runs", CHECK)
        yield usual_clients_refused_problem(node, "with SMB 2 or 3 at port 445", entrance.quote(*unusual), advice)
    elif networks and not lists.admit_some_of(*networks):
        seen = entrance.quote("hosts allow", "hosts deny")
        yield usual_clients_refused_problem(node, f"from {networks[0]}", seen, advise_admitting(node))


def _addresses_of(config: Config) -> list[Interface]:
    written = [config.service[config.samba_service].address] if config.samba_service else config.samba.addresses
    return [ip_interface(one) for one in written if one]


def _refusal_at_addresses(config: Config, entrance: Entrance, *, serves: bool) -> Refusal | None:
    if not (addresses := _addresses_of(config)):
        return None
    if config.samba_service:
        return refusal_at_service(entrance, addresses[0], config.service[config.samba_service].interface, serves=serves)
    return refusal_under_ctdb(entrance, addresses)


_OWN_SCRIPTS = (f"subjects/shares/{name}.sh" for name in ("closed_folders", "entrance", "trial"))
SCRIPT = f"{read_scripts('node/smb_listeners.sh', *_OWN_SCRIPTS)}\n{VISIT_SCRIPT}"
SMBD_SCRIPT = read_scripts("subjects/shares/trial_smbd.sh")
FOLDER = f"{RUN}/share-trial"
LIMIT_SECONDS, SECONDS_FOR_A_SHARE = 50.0, 2.0
QUOTED_LINES = 2

OPEN_DOOR = ("hosts allow =", "hosts deny =", "server smb encrypt = default", "valid users =", "invalid users =")
APART_FROM_THE_REAL_SERVER = (
    *(f"{one} = {FOLDER}" for one in ("lock directory", "state directory", "cache directory", "pid directory")),
    f"ncalrpc dir = {FOLDER}/ncalrpc",
    f"private dir = {FOLDER}/private",
    f"passdb backend = tdbsam:{FOLDER}/private/passdb.tdb",
    f"log file = {FOLDER}/log",
    *("logging = file", "log level = 1", "timestamp logs = no", "panic action =", "enable core files = no"),
    *("clustering = no", "server role = standalone server", "security = user", "obey pam restrictions = no"),
    *("interfaces = lo", "bind interfaces only = no", "smb ports = 445", "utmp = no"),
    *("load printers = no", "disable spoolss = yes", "usershare max shares = 0"),
    *("guest account = root", "restrict anonymous = 0", "server signing = default"),
)
NOBODY_FORCED = ("force user =", "force group =")
NO_COMMANDS = ("preexec =", "postexec =", "root preexec =", "root postexec =")


async def find_refusing_shares(
    config: Config, transport: Transport, facts: ClusterFacts, *, nodes: Collection[str] = ()
) -> list[Problem]:
    """Try the shares and exports on these nodes, or on all, and return the problems."""
    trials = await try_shares_on_nodes(config, transport, facts, thorough=False, nodes=nodes)
    return [one for found in trials.values() for one in found or ()]


async def try_shares_on_nodes(
    config: Config, transport: Transport, facts: ClusterFacts, *, thorough: bool, nodes: Collection[str] = ()
) -> dict[str, list[Problem] | None]:
    """Try the shares and exports, and return the problems by node. The value is None for a node on which the trial would
    hang. The real daemons are always asked. Unless `thorough`, a node that has passed starts the second smbd again
    only after its settings, modules or folders have changed."""

    async def ask(name: str) -> list[Problem]:
        node = facts.node(name)
        tries, serves = bool(config.share) and _can_try(config, node), serves_shares(config, node)
        visit = Visit(config, name, tries and serves, _serves_exports(config, node))
        if not (calls := visit.calls + [trial_call(config, serves=serves, thorough=thorough)] * tries):
            return []
        limit = LIMIT_SECONDS + SECONDS_FOR_A_SHARE * len(config.share) + visit.limit_seconds
        said = output_of(await call_node(transport, name, SCRIPT, *calls, limit=limit))
        return parse_trial(visit, "==untried" if said is None else said)

    names = [name for name in nodes or config.storage_nodes if config.share or config.export]
    hanging = [name for name in names if _would_hang(config, facts.node(name))]
    return {**dict.fromkeys(hanging), **await ask_each((name for name in names if name not in hanging), ask)}


def _layer(config: Config, node: NodeFacts, kind: str) -> Layer:
    return node.layer(f"{kind} {config.samba_service}".strip()).state


def _serves_exports(config: Config, node: NodeFacts) -> bool:
    """Whether the NFS server runs on this node, has the exports of cluster.toml, and can read their folders."""
    service = config.nfs_service
    layers = ("settings", f"units {service}", f"exports {service}") if service else ("files", "exports")
    return all(node.layer(one).state is Layer.UP for one in layers) and not _reaches_no_disk(node)


def serves_shares(config: Config, node: NodeFacts) -> bool:
    """Whether Samba runs on this node."""
    return _layer(config, node, "units" if config.samba_service else "samba") is Layer.UP


def _would_hang(config: Config, node: NodeFacts) -> bool:
    """Whether the trial would wait for a hung layer or for frozen DRBD, or blame the share for that."""
    frozen = bool(node.fencing) or any(side.suspended for _, side in node.sides)
    serves = serves_shares(config, node) or _serves_exports(config, node)
    return any(fact.state is Layer.HUNG for fact in node.layers) or (frozen and serves)


def _reaches_no_disk(node: NodeFacts) -> bool:
    """Whether a resource has neither a local disk nor an UpToDate peer. A share that refuses clients then is not to
    blame."""
    return any(one.disk is DiskState.DISKLESS and one.peer_disk is not DiskState.UP_TO_DATE for _, one in node.sides)


def _can_try(config: Config, node: NodeFacts) -> bool:
    """Whether the shares can be tried on this node. Samba has to have the settings of cluster.toml. The node has to be
    a standby, or to have the shares' folders and be able to read them."""
    if node.layer("settings" if config.samba_service else "files").state is not Layer.UP:
        return False
    if serves_shares(config, node):
        return _layer(config, node, "shares") is not Layer.DOWN and not _reaches_no_disk(node)
    service = config.service.get(config.samba_service)
    return service is not None and node.side(service.resource).role is Role.SECONDARY


def trial_call(config: Config, *, serves: bool, thorough: bool) -> Call:
    """Return the call of SCRIPT that tries the shares of cluster.toml. `serves`: the node has the shares' folders, and
    their users."""
    shares = {
        name: (_path_to_try(config, share, serves=serves), tuple(_lines_of_share(config, share, serves=serves)))
        for name, share in config.share.items()
    }
    return "with_entrance", FOLDER, config.samba.smb_conf, *_call(config, shares, thorough=thorough)


def _call(config: Config, shares: Mapping[str, tuple[str, tuple[str, ...]]], *, thorough: bool) -> Call:
    """Return the call of SCRIPT for these shares. `shares`: the folder of each share, and the lines that the trial adds
    to it."""
    settings = join_nonempty_lines(
        ini_section("global", f"include = {config.samba.smb_conf}"),
        ini_section("global", *APART_FROM_THE_REAL_SERVER, *OPEN_DOOR),
        *(ini_section(name, f"path = {path}", *lines) for name, (path, lines) in shares.items()),
    )
    version = hashlib.sha256(settings.encode()).hexdigest()[:16]
    head = ("always" if thorough else "if-changed", SMBD_SCRIPT, FOLDER, settings, version, config.samba.smb_conf)
    return "try_shares", *head, *(word for name, (path, _) in shares.items() for word in (name, path))


async def try_own_shares(
    config: Config, transport: Transport, node: str, shares: Mapping[str, Mapping[str, str]], folders: Container[str]
) -> tuple[dict[str, str], str]:
    """Try the shares of smb.conf. Returns the reason of each share that refuses, and the reason if the trial could not
    run. `shares`: as testparm prints them. `folders`: the folders that the node has; an empty folder stands in for the
    others."""
    tried = {}
    for name, settings in (one for one in shares.items() if one[0] != "homes"):
        is_there = settings.get("path", "") in folders
        of_modules = (f"{key} = {value}" for key, value in settings.items() if ":" in key)
        forced = settings.get("force user", "") + settings.get("force group", "")
        has_accounts = (
            is_there and not config.domain.realm and "realm" not in settings and not set(forced) & set("%\\@")
        )
        lines = (*of_modules, "guest ok = yes", *OPEN_DOOR, *NO_COMMANDS, *(() if has_accounts else NOBODY_FORCED))
        tried[name] = (settings["path"] if is_there else f"{FOLDER}/empty", lines)
    if not tried:
        return {}, ""
    limit = LIMIT_SECONDS + SECONDS_FOR_A_SHARE * len(tried)
    said = output_of(await call_node(transport, node, SCRIPT, _call(config, tried, thorough=True), limit=limit))
    sections = OutputSections.parse("==untried" if said is None else said)
    refusals = {name: "; ".join(filter(None, found)) for name in tried if (found := _refusal(sections, name))}
    return refusals, _why_untried(sections)


def _path_to_try(config: Config, share: ShareSection, *, serves: bool) -> str:
    """Return the folder with which a share is tried. An empty folder stands in on a standby, and for a path that
    depends on the client, or that a command of the share may make."""
    options = {option_id(key): value for key, value in share.options.items()}
    path = options.get("path", config.folder_of(share))
    is_fixed = "%" not in path and not {"rootpreexec", "preexec", "exec"} & set(options)
    return path if serves and is_fixed else f"{FOLDER}/empty"


def _lines_of_share(config: Config, share: ShareSection, *, serves: bool) -> Iterator[str]:
    """Yield the lines that the trial adds to a share. A forced user is dropped where it may be unknown: the trial's
    smbd is in no domain, and a standby gets its accounts only when it takes over. Options with a colon are repeated,
    because Samba forgets them when the share's section begins again."""
    yield from (line for line in share_lines(config, share) if ":" in line.partition("=")[0])
    as_for_clients = ("server smb encrypt",) if admits_guests(share) else ()
    yield from ("guest ok = yes", *(one for one in OPEN_DOOR if not one.startswith(as_for_clients)), *NO_COMMANDS)
    forced = (value for key, value in share.options.items() if option_id(key) in ("forceuser", "forcegroup", "group"))
    if not serves or config.domain.realm or any(set(name) & set("%\\@") for name in forced):
        yield from NOBODY_FORCED


def parse_trial(visit: Visit, said: str) -> list[Problem]:
    """Return the problems in the output of a visit and a trial. For a share that both find, the trial knows the cause."""
    sections = OutputSections.parse(said)
    entrance = parse_entrance(visit.node, sections)
    tried = _problems_of_trial(visit.config, entrance, sections, serves=visit.with_shares)
    visited = visit.problems(sections, is_usual_smb=not entrance.unusual_options)
    found: dict[object, Problem] = {}
    for one in (*tried, *visited):
        if one.key not in found or (one.severity is Severity.CRITICAL and found[one.key].severity is not one.severity):
            found[one.key] = one
    return list(found.values())


def _problems_of_trial(
    config: Config, entrance: Entrance, sections: OutputSections, *, serves: bool
) -> Iterator[Problem]:
    node = entrance.node
    if why := _why_untried(sections):
        yield untried_shares_problem(node, why)
    unreached = list(entrance_problems(config, entrance, serves=serves))
    yield from unreached
    if any(one.severity is Severity.CRITICAL for one in unreached):
        return
    for name, share in config.share.items():
        if folder := _closed_folder_above(config, share, sections):
            yield closed_folder_problem(name, node, folder)
        elif found := _refusal(sections, name):
            yield refusing_share_problem(name, node, *found, serves=serves)


def forces_root(share: ShareSection) -> bool:
    """Whether the share has `force user = root`. No folder's rights keep its clients out then."""
    return any((option_id(key), value) == ("forceuser", "root") for key, value in share.options.items())


def _closed_folder_above(config: Config, share: ShareSection, sections: OutputSections) -> str:
    options = {option_id(key): value for key, value in share.options.items()}
    above = () if forces_root(share) else PurePath(options.get("path", config.folder_of(share))).parents
    return next((str(one) for one in above if sections.get(f"closed {one}") is not None), "")


def _why_untried(sections: OutputSections) -> str:
    why = sections.get("untried")
    return "" if why is None else " ".join(why.split()) or "the trial did not end in time"


def _refusal(sections: OutputSections, name: str) -> tuple[str, str] | None:
    """The status that the client got, and what Samba has logged."""
    if not (refusal := sections.get(f"refuses {name}")):
        return None
    status, *logged = filter(None, map(str.strip, refusal.splitlines()))
    causes = [line for line in logged if "unknown parameter" not in line.lower()]  # Samba skips those, and goes on
    return status, "; ".join(causes[:QUOTED_LINES])
