"""Describes a running file server with GFS2 as lines for cluster.toml. The script on the nodes is
`survey_file_server.sh`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping

import anyio
from attrs import Factory, define, evolve, frozen

from orchestrator.config import Config, NodeSection
from orchestrator.config.sections import DLM_CONF
from orchestrator.config.stack_sections import NAME, SambaSection
from orchestrator.config.validate import OWNABLE_FILES
from orchestrator.layers.node_file import CorosyncConf, parse_corosync_conf
from orchestrator.node import look
from orchestrator.node_call import script_output
from orchestrator.subjects.adoption.generate_config import split_device_mapper_name
from orchestrator.subjects.adoption.node_survey import NodeSurvey
from orchestrator.subjects.adoption.validate import OWNERS_RIGHTS
from orchestrator.subjects.shares.section import option_id
from orchestrator.subjects.shares.validate import SMB_SPECIAL, why_no_share_name
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.write_toml import toml_key, toml_value
from orchestrator.transport import Transport

SCRIPT = "\n".join(
    (
        look.SCRIPT,
        read_scripts("subjects/adoption/survey_file_server.sh"),
        f"notice={shlex.quote(GENERATED_FILE_NOTICE)}",
        shlex.join(("survey_file_server", *OWNABLE_FILES)),
    )
)
INTRODUCTION = (
    "# This file server runs today. To have `orchestrate` start, stop and watch it, remove each # that no blank follows,",
    "# then type: orchestrate plan. Its units are then no longer started at boot: orchestrate explain adopting",
)


@define
class FileServerDescription:
    """A running file server, described for cluster.toml. `found`, `left_out`: sentences for people. `cluster_keys`:
    lines of [cluster]. `sections`: the other lines. `nodes`: in the order of corosync's numbers, with the addresses
    that a file server needs."""

    found: list[str] = Factory(list)
    left_out: list[str] = Factory(list)
    cluster_keys: list[str] = Factory(list)
    sections: list[str] = Factory(list)
    nodes: dict[str, NodeSection] = Factory(dict)


@frozen
class _FileSystem:
    name: str
    resource: str
    vg: str
    lv: str
    mount: str
    options: str


async def survey_file_server(transport: Transport, surveys: Mapping[str, NodeSurvey]) -> dict[str, OutputSections]:
    """Survey the file server on each node, and return the complete answers. No node is asked unless one has a GFS2
    mounted. `surveys`: by the nodes' own names."""
    answers = {}

    async def ask(node: str) -> None:
        said = OutputSections.parse(await script_output(transport, node, SCRIPT, limit=90.0))
        if said.whole:
            answers[node] = said

    if any(kind == "gfs2" for survey in surveys.values() for _, _, kind in survey.mounts):
        async with anyio.create_task_group() as group:
            for node in surveys:
                group.start_soon(ask, node)
    return {node: answers[node] for node in surveys if node in answers}


def describe_file_server(
    config: Config, surveys: Mapping[str, NodeSurvey], answers: Mapping[str, OutputSections], manager: str
) -> FileServerDescription:
    """Describe the running file server as lines for cluster.toml. The lines are commented out, because they change what
    starts at boot. `manager`: the program that runs the cluster today, "" if none does."""
    told = FileServerDescription(nodes=config.node)
    node = next((name for name in config.storage_nodes if name in answers and answers[name].get("gfs2")), None)
    if node is None:
        return told
    said = answers[node]
    corosync = parse_corosync_conf(said.get("corosync") or "")
    numbers = {
        name: corosync.node_id(name, surveys[name].addresses if name in surveys else frozenset())
        for name in config.node_names
    }
    systems = list(_file_systems(config, surveys[node], said, told.left_out))
    if obstacle := _why_not_described(corosync, numbers, manager):
        told.left_out += [f"the GFS2 on {one.mount} is left out: {obstacle}" for one in systems]
    if obstacle or not systems:
        return told
    told.nodes = {
        name: evolve(
            config.node[name], replication_address=config.resource_placement(systems[0].resource, name).address
        )
        for name in sorted(numbers, key=lambda name: numbers[name] or 0)
    }
    lines = ["[corosync]", f"token = {corosync.token}", ""] if corosync.token is not None else []
    for one in systems:
        told.found.append(f"GFS2 {one.name} on {one.mount}, in the shared volume group {one.vg} on {one.resource}")
        keys = {"resource": one.resource, "vg": one.vg, "lv": one.lv, "mount": one.mount, "options": one.options}
        lines += _table(("filesystem", one.name), keys)
    shares = list(_share_lines(said, systems, told.left_out))
    lines += [*shares, *(_samba_lines(config, answers) if shares else ())]
    own = _own_files(said, has_shares=bool(shares))
    told.cluster_keys = [f"#own_files = {toml_value(own)}"] if own else []
    told.sections = ["", *INTRODUCTION, *(f"#{line}" if line else "" for line in lines)]
    handled = all(
        one.options.get(("handlers", "fence-peer")) for one in surveys[node].defined if one.name in config.resource
    )
    _add_fencing(told, _fence_agents(said.get("dlm") or "", numbers), is_own=DLM_CONF in own, has_handler=handled)
    return told


def _add_fencing(
    told: FileServerDescription, fences: Mapping[str, tuple[str, dict[str, str]]], *, is_own: bool, has_handler: bool
) -> None:
    """Add the fence agents to `told`, and note if the fencing is incomplete. `is_own`: the owner's dlm.conf has the
    agents, so their lines stay comments. `has_handler`: DRBD fences, too."""
    lines = []
    for name, (agent, options) in fences.items():
        told.found.append(f"{name} is switched off by {agent}")
        lines += [*_table(("node", name, "fence"), {"agent": agent})[:-1], f"options = {_options(name, options)}"]
    if fences.keys() != told.nodes.keys() or not has_handler:
        lacks = "DRBD has no fence-peer handler" if fences.keys() == told.nodes.keys() else "a node has no fence agent"
        told.left_out.append(f"no whole fencing was found, because {lacks}: orchestrate explain adopting")
    elif is_own:
        told.cluster_keys.append("#accept_no_fencing = true  # dlm.conf and DRBD's handler fence, not `orchestrate`")
    if lines and is_own:
        told.sections.append(
            "# The agents of your dlm.conf, in case you hand fencing over: orchestrate explain adopting"
        )
    told.sections += [*(f"# {line}" if is_own else f"#{line}" for line in lines), ""]


def _why_not_described(corosync: CorosyncConf, numbers: Mapping[str, int | None], manager: str) -> str:
    if manager:
        return f"{manager} runs it"
    if set(numbers.values()) != set(range(1, len(numbers) + 1)) or len(corosync.nodes) != len(numbers):
        return f"corosync.conf has to have just these nodes, with the nodeid 1 to {len(numbers)}"
    return ""


def _file_systems(
    config: Config, survey: NodeSurvey, said: OutputSections, left_out: list[str]
) -> Iterator[_FileSystem]:
    resources = {f"drbd{config.minor_of(name, survey.name)}": name for name in config.resource}
    used = set()
    for device, mount, options, table in re.findall(r"^(\S+) (\S+) (\S+) (\S*)$", said.get("gfs2") or "", re.MULTILINE):
        mapped, (cluster, _, name) = device.removeprefix("/dev/mapper/"), table.partition(":")
        below = [resources.get(drbd) for drbd, volume in survey.volumes if volume == mapped]
        vg, lv = split_device_mapper_name(mapped)
        if len(below) != 1 or below[0] is None:
            why = "it is not on a logical volume that lies on one device of DRBD"
        elif f"lvm_{vg}" not in (said.get("lockspaces") or "").split():
            why = f"its volume group {vg} is not shared by lvmlockd"
        elif cluster != config.cluster.name or not NAME.fullmatch(name):
            why = f"its lock table is {table!r}, not {config.cluster.name}:NAME with small letters, digits and _"
        elif below[0] in used:
            why = f"{below[0]} has another file system already"
        else:
            used.add(below[0])
            kept = (
                one for one in options.split(",") if one not in ("rw", "relatime") and not one.startswith("rgrplvb")
            )
            yield _FileSystem(name, below[0], vg, lv, mount, ",".join(kept))
            continue
        left_out.append(f"the GFS2 on {mount} is left out: {why}")


def _ini_sections(text: str) -> dict[str, dict[str, str]]:
    parts = re.split(r"^\[(.*)\]$", text, flags=re.MULTILINE)[1:]
    return {
        name: dict(re.findall(r"^\s*(\S.*?) = (.*)$", body, re.MULTILINE))
        for name, body in zip(parts[::2], parts[1::2], strict=True)
    }


def _share_lines(said: OutputSections, systems: list[_FileSystem], left_out: list[str]) -> Iterator[str]:
    """The shares of our own file with their options; without that file, those of smb.conf by their paths."""
    for name, keys in _ini_sections(said.get("our-shares") or said.get("samba") or "").items():
        path = keys.get("path", "").strip('"')  # testparm prints the quotes, and smbd ignores them
        system = next((one for one in systems if f"{path}/".startswith(f"{one.mount}/")), None)
        if system is None or name.lower() in SMB_SPECIAL:
            continue
        if why_no_share_name(name):
            left_out.append(f"the share {name} is served, but left out: cluster.toml cannot have its name")
            continue
        inside = path.removeprefix(system.mount).strip("/")
        yield from _table(("share", name), {"filesystem": system.name, "path": inside or "."})
        options = {key: value for key, value in keys.items() if key != "path" and (key, value) != ("read only", "no")}
        if OWNERS_RIGHTS.isdisjoint(map(option_id, options)):  # so that `up` leaves its rights to the owner
            options["read only"] = "no"
        yield from _table(("share", name, "options"), options)


def _samba_lines(config: Config, answers: Mapping[str, OutputSections]) -> list[str]:
    running = {node: (said.get("running") or "").split() for node, said in answers.items()}
    serving = [node for node in config.storage_nodes if "smbd" in running.get(node, ())]
    clustering = "ctdb" if any("ctdbd" in names for names in running.values()) else "plain" if serving else "none"
    some = 0 < len(serving) < len(config.storage_nodes) and answers.keys() >= set(config.storage_nodes)
    serve_on = [f"serve_on = {toml_value(serving)}"] if some else []
    return ["[samba]", f'clustering = "{clustering}"', *serve_on, ""]


def _fence_agents(text: str, numbers: Mapping[str, int | None]) -> dict[str, tuple[str, dict[str, str]]]:
    """The first device of each node in dlm.conf: its agent, and the options of both of its lines."""
    lines = [line.split() for line in text.splitlines()]
    devices = {words[1]: words[2:] for words in lines if words[:1] == ["device"] and len(words) > 2}
    found: dict[str, tuple[str, dict[str, str]]] = {}
    for words in (one for one in lines if one[:1] == ["connect"] and one[1:2] and one[1] in devices):
        agent, *shared = devices[words[1]]
        options = dict(word.partition("=")[::2] for word in (*shared, *words[2:]))
        number = options.pop("node", "")
        for name in (name for name in numbers if str(numbers[name]) == number):
            found.setdefault(name, (agent.rpartition("/")[2], options))
    return found


def _options(node: str, options: Mapping[str, str]) -> str:
    """Render the options of a fence agent as an inline TOML table. An option that came without its value may be a
    secret, and is read from a file that the owner writes."""
    values = {
        key: toml_value(value) if value else f"{{file = {toml_value(f'secrets/{node}-{key}')}}}"
        for key, value in options.items()
    }
    return f"{{{', '.join(f'{toml_key(key)} = {value}' for key, value in values.items())}}}"


def _own_files(said: OutputSections, *, has_shares: bool) -> list[str]:
    ours, ctdb = set((said.get("ours") or "").splitlines()), "ctdbd" in (said.get("running") or "").split()
    if "/etc/ctdb/ctdb.conf" in ours:  # the list of nodes has no line that tells
        ours.add("/etc/ctdb/nodes")
    own = [path for path in OWNABLE_FILES if path not in ours and (ctdb or not path.startswith("/etc/ctdb/"))]
    return [*own, *([SambaSection().smb_conf] if has_shares and not said.get("our-shares") else [])]


def _table(path: tuple[str, ...], keys: Mapping[str, str]) -> list[str]:
    pairs = (f"{toml_key(key)} = {toml_value(value)}" for key, value in keys.items())
    return [f"[{'.'.join(map(toml_key, path))}]", *pairs, ""]
