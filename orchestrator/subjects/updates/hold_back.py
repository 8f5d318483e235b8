"""Keeps Debian's automatic updates and needrestart from restarting the pair's daemons. `orchestrate update` is not
affected, because apt itself reads neither list."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.remote_command import CommandEffect
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.output_sections import OutputSections, parse_seconds
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.machines.kept_part import Difference, PartState
from states.model.distributions import DEBIAN, SAMBA_UNITS, all_unit_names
from states.subjects.updates.nightly import HeldUpdates, Setback, parse_setback

SCRIPT = read_scripts("subjects/updates/hold_back.sh")


async def read_held_updates(transport: Transport, nodes: Iterable[str]) -> list[HeldUpdates]:
    """A node that does not answer is left out."""
    answers = await ask_each(nodes, lambda node: call_node(transport, node, SCRIPT, ("look_held_updates",)))
    return [_parse(node, text) for node, one in answers.items() if (text := output_of(one)) is not None]


def _parse(node: str, text: str) -> HeldUpdates:
    said = OutputSections.parse(text)
    return HeldUpdates(
        node,
        tuple((said.get("waiting") or "").split()),
        parse_seconds(said.get("since") or ""),
        said.get("automatic") is not None,
        parse_setback(said.get("setback") or ""),
        bool(said.get("unfinished")),
    )


async def note_setback(transport: Transport, nodes: Iterable[str], setback: Setback | None) -> None:
    """Give each node the record, or remove it. One node that takes it is enough. If none does, the alarm comes when
    the updates have waited too long."""
    call = ("forget_setback",) if setback is None else ("note_setback", setback.as_json())
    await ask_each(nodes, lambda node: call_node(transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT))


WAITING_FILE, SINCE_FILE = RECORD_PATHS["WAITING_UPDATES_FILE"], RECORD_PATHS["WAITING_SINCE_FILE"]
Daemons = tuple[tuple[str, ...], tuple[str, ...]]
"""Debian's packages whose installation restarts some daemons, and the units of these daemons."""


def _packages_of(*programs: str) -> tuple[str, ...]:
    return tuple(map(DEBIAN.package_for_program, programs))


LOCKING: Daemons = _packages_of("corosync", "dlm_controld", "lvmlockd"), all_unit_names("corosync", "dlm", "lvmlockd")
SAMBA: Daemons = _packages_of("smbd", "winbindd", "ctdbd"), (*SAMBA_UNITS, *all_unit_names("ctdb"))
NFS: Daemons = (
    (*_packages_of("exportfs"), "nfs-common"),
    (*all_unit_names("nfs"), "nfs-mountd", "nfs-idmapd", "nfsdcld", "rpc-statd"),
)


def daemons_of(config: Config) -> Daemons:
    """Return the daemons that clients of this pair depend on. The other units of a service stay with their owner."""
    named = {unit.removesuffix(".service") for unit in config.service_units}
    used = (
        (LOCKING, config.has_gfs2),
        (SAMBA, config.share or named & set(SAMBA[1])),
        (NFS, config.export or named & set(NFS[1])),
    )
    found = [daemons for daemons, is_used in used if is_used and not config.cluster.uses_cman]
    return tuple(one for packages, _ in found for one in packages), tuple(one for _, units in found for one in units)


def render_apt_settings(packages: tuple[str, ...]) -> str:
    """Return the part of apt.conf. Its hooks note which of the packages `orchestrate update` would install, and
    since when, so that nothing has to ask apt later. They never fail."""
    # A hook that fails makes apt fail, and the list of waiting updates is not worth that.
    note = (
        f"(LC_ALL=C apt-get --simulate upgrade --with-new-pkgs | grep -E '^Inst ({'|'.join(packages)}) ' | cut -d ' ' -f 2 "
        f">{WAITING_FILE}.new && mv {WAITING_FILE}.new {WAITING_FILE}; "
        f"if [ ! -s {WAITING_FILE} ]; then rm -f {SINCE_FILE}; elif [ ! -s {SINCE_FILE} ]; then date +%s >{SINCE_FILE}; fi"
        ") 2>/dev/null || true"
    )
    held = "".join(f'\t"{package}$";\n' for package in packages)
    return (
        "// Written by `orchestrate up`.\n"
        "// These packages restart their daemons, which clients depend on. A supervisor installs them at night,\n"
        "// on one node after the other. To install them now: orchestrate update\n"
        f"Unattended-Upgrade::Package-Blacklist {{\n{held}}};\n"
        f'APT::Update::Post-Invoke-Success {{ "{note}"; }};\n'
        f'DPkg::Post-Invoke {{ "{note}"; }};\n'
    )


def render_needrestart_settings(units: tuple[str, ...]) -> str:
    """Return the part of needrestart.conf. needrestart then lists these units as deferred. Of our own units, only the
    supervisor can be restarted at any time."""
    return (
        "# Written by `orchestrate up`.\n"
        "# To restart these units: orchestrate restart --rolling\n"
        f"$nrconf{{override_rc}}{{qr/^(?:{'|'.join(units)})(?:\\.service)?$/}} = 0;\n"
        "$nrconf{override_rc}{qr/^orchestrate-(?!node\\b)/} = 0;\n"
    )


def _settings(config: Config) -> tuple[str, str]:
    packages, units = daemons_of(config)
    return render_apt_settings(packages), render_needrestart_settings(units)


async def _look(question: Question) -> Answer:
    if not daemons_of(question.config)[0]:
        nodes = (one for one in question.storing if question.facts.node(one).waiting_updates is not None)
        words = "{} no longer holds back any automatic update.".format
        return Answer(differences=(Difference.of(node, PartState.UNWANTED, words(node)) for node in nodes))
    call = ("look_update_settings", *_settings(question.config))
    said = await ask_each(question.storing, lambda node: call_node(question.remote.transport, node, SCRIPT, call))
    words = "Automatic updates on {} do not restart the pair's daemons.".format
    return Answer(
        differences=(Difference.of(node, PartState.DIFFERENT, words(node)) for node in said if output_of(said[node]))
    )


async def _apply(work: PartWork) -> None:
    is_unwanted = work.difference.state is PartState.UNWANTED
    await work.call(SCRIPT, ("release_updates",) if is_unwanted else ("hold_back_updates", *_settings(work.config)))


HELD_UPDATES = KeptPart("settings for automatic updates", _look, _apply)
