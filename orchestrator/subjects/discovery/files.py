"""The unit that announces the pair: its files, how the nodes get them, and whether it runs."""

from __future__ import annotations

import hashlib
import shlex
from ipaddress import ip_address
from xml.sax.saxutils import escape

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import PACKAGE, read_scripts
from states.machines.kept_part import Difference, PartState
from states.model.distributions import DISCOVERY_UNITS
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_repair

# Writes the files with which a node announces the pair. Pure, but for reading its own program.


UNIT = PLACES["ANNOUNCE_UNIT"]
FOLDER, RUN_FOLDER, UNIT_PATH = PLACES["ANNOUNCE_FOLDER"], f"/run/{UNIT}", f"/etc/systemd/system/{UNIT}.service"
AVAHI_CONF = """\
[server]
host-name={name}
allow-interfaces=INTERFACE
enable-dbus=no

[publish]
publish-addresses=no
publish-hinfo=no
publish-workstation=no
"""
UNIT_TEXT = """\
# {notice}
# Its files: {version}
[Unit]
Description=orchestrate: announces the file server while this node has its address

[Service]
ExecStart={command}
RuntimeDirectory={unit}
Restart=always
RestartSec=5
KillMode=mixed
Nice=10

[Install]
WantedBy=multi-user.target
"""


def announcer_command(config: Config) -> tuple[str, ...]:
    """Return the command line of the announcer. Where both nodes serve, the node with the first address announces all
    addresses."""
    own = (config.samba_addresses[0], config.server_name, FOLDER, RUN_FOLDER)
    return "/usr/bin/python3", "-ISu", f"{FOLDER}/on_node.py", *own, *config.mounts.values()


def announcer_files(config: Config) -> dict[str, str]:
    """Return the announcer's files by their paths below FOLDER. WS-Discovery knows a server by its machine-id, so both
    nodes show the same one."""
    name, addresses = config.server_name.lower(), config.samba_addresses
    files = {
        "on_node.py": (PACKAGE / "subjects/discovery/on_node.py").read_text("utf-8"),
        "machine-id": hashlib.sha256(f"{name} {addresses[0]}".encode()).hexdigest()[:32] + "\n",
        "avahi/avahi-daemon.conf": AVAHI_CONF.format(name=name),
        "avahi/hosts": "".join(f"{ip_address(one)} {name}.local\n" for one in addresses),
        "avahi/services/smb.service": _avahi_service(name, "_smb._tcp", 445),
    }
    if backups := [share for share, one in config.share.items() if one.time_machine]:
        disks = (f"dk{number}=adVN={share},adVF=0x82" for number, share in enumerate(backups))
        files["avahi/services/time-machine.service"] = _avahi_service(name, "_adisk._tcp", 9, "sys=adVF=0x100", *disks)
    return files


def _avahi_service(name: str, kind: str, port: int, *records: str) -> str:
    """Render a service file as in avahi.service(5)."""
    texts = "".join(f"<txt-record>{escape(one)}</txt-record>" for one in records)
    service = f"<service><type>{kind}</type><port>{port}</port>{texts}</service>"
    return f'<?xml version="1.0"?>\n<service-group><name>{name}</name>{service}</service-group>\n'


def announcer_unit(config: Config) -> str:
    """Render the announcer's systemd unit. The unit contains a digest of the announcer's files, so it changes whenever
    a file changes."""
    version = hashlib.sha256(repr(announcer_files(config)).encode()).hexdigest()[:16]
    return UNIT_TEXT.format(
        notice=GENERATED_FILE_NOTICE, version=version, command=" ".join(announcer_command(config)), unit=UNIT
    )


NOT_ANNOUNCED = ProblemKind("not-announced", Severity.NOTICE)
"""A note, because clients that know the address or a name in DNS are served."""
_VALUES = {
    "unit": UNIT,
    "unit_path": UNIT_PATH,
    "folder": FOLDER,
    "run_folder": RUN_FOLDER,
    "replaced": " ".join(DISCOVERY_UNITS),
}
SCRIPT = "".join(f"{name}={shlex.quote(value)}\n" for name, value in _VALUES.items())
SCRIPT += read_scripts("node/own_unit.sh", "subjects/discovery/calls.sh")


STATES = {
    "older": (PartState.DIFFERENT, f"{UNIT_PATH} is missing or older"),
    "stopped": (PartState.STOPPED, f"{UNIT} does not run"),
    "unwanted": (PartState.UNWANTED, f"{UNIT} is installed"),
}
"""By the first line of calls.sh, each with what was seen."""


async def look_at_announcers(question: Question) -> Answer:
    """With `announce` off, an announcer is unwanted."""
    config, mounts = question.config, [mount for mount in question.config.mounts.values() if mount]
    call: Call = ("find_announcer",) if config.share else ("find_announcer_of", *mounts)
    if config.samba.announce:
        call = ("look_announcer", announcer_unit(config))

    async def ask(node: str) -> list[str]:
        outcome = await call_node(question.remote.transport, node, SCRIPT, call)
        said = output_of(outcome)
        return [str(outcome)] if said is None else list(dict.fromkeys(said.splitlines()))

    answers = {node: lines for node, lines in (await ask_each(question.storing * bool(mounts), ask)).items() if lines}
    words = f"{{}} {'announces' if config.samba.announce else 'no longer announces'} the pair to Explorer and Finder."
    return Answer(
        (_problem(config, node, lines) for node, lines in answers.items()),
        differences=(
            Difference.of(node, STATES[lines[0]][0], words.format(node))
            for node, lines in answers.items()
            if lines[0] in STATES
        ),
    )


def _problem(config: Config, node: str, lines: list[str]) -> Problem:
    what = f"Explorer or Finder may not list the pair while {node} serves"
    advice = advise_repair(node, f"on {node}, see `journalctl -u {UNIT}`, and install what is missing", UP)
    if not config.samba.announce:
        what, advice = f"{node} may still announce the pair", Advice("to end that", UP)
    return Problem(
        NOT_ANNOUNCED, node, what, "; ".join(STATES[one][1] if one in STATES else one for one in lines), advice
    )


async def _apply(work: PartWork) -> None:
    if work.difference.state is PartState.UNWANTED:
        await work.call(SCRIPT, ("remove_announcer",))
    else:
        words = (word for pair in announcer_files(work.config).items() for word in pair)
        await work.call(SCRIPT, ("install_announcer", announcer_unit(work.config), *words))


ANNOUNCER = KeptPart("announcer", look_at_announcers, _apply)
