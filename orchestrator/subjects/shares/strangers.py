"""Closes Samba to strangers, as far as that keeps out no client for which the owner has made room.

What is possible depends on the owner's smb.conf, too. So the settings are chosen from what each node has, and lie in
a file of their own. That file also has a setting that only some releases of Samba know.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import partial

from attrs import frozen

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.subjects.flusher.samba_lines import takes_modules
from orchestrator.subjects.shares.section import option_id
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.machines.kept_part import Difference, PartState
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision

OPEN_TO_STRANGERS = ProblemKind("open-to-strangers", Severity.NOTICE)
SCRIPT, CLOSED_CONF = read_scripts("subjects/shares/strangers.sh"), PLACES["CLOSED_CONF"]
SYNONYMS = {"serversmbencrypt": "smbencrypt", "public": "guestok", "minprotocol": "serverminprotocol"}
OLD_PROTOCOL = re.compile(r"CORE|LANMAN|NT1", re.IGNORECASE)
Sections = Mapping[str, Mapping[str, str]]
"""By the name of a section, and then by `option_id`."""


def parse_sections(text: str) -> Sections:
    """Read the text of an smb.conf, without following its includes."""
    sections: dict[str, dict[str, str]] = {"global": {}}
    current = sections["global"]
    for line in map(str.strip, text.splitlines()):
        key, is_option, value = line.partition("=")
        if line.startswith("["):
            name = line[1:].partition("]")[0].strip()
            current = sections.setdefault("global" if name.lower() == "global" else name, {})
        elif is_option and not line.startswith(("#", ";")):
            current[SYNONYMS.get(option_id(key), option_id(key))] = value.strip()
    return sections


@frozen
class NodeSamba:
    """`effective`: what testparm prints. `own`: smb.conf itself. `ours`: the text of CLOSED_CONF. `accounts_expire`: a
    Unix account has a last day. `knows_directory_leases`: Samba does from 4.22 on."""

    effective: Sections
    own: Sections
    ours: str = ""
    accounts_expire: bool = False
    knows_directory_leases: bool = False

    @property
    def guest_shares(self) -> list[str]:
        """Of cluster.toml or of smb.conf."""
        return [name for name, one in self.effective.items() if one.get("guestok", "").lower() == "yes"]

    @property
    def admits_smb1(self) -> bool:
        """Old scanners and machine controls use it, and many of them cannot sign."""
        return OLD_PROTOCOL.match(self.effective["global"].get("serverminprotocol", "")) is not None

    def has_chosen(self, option: str) -> bool:
        """Whether the owner has set this option of [global]."""
        key = option_id(option)
        is_ours = key in parse_sections(self.ours)["global"]
        return key in self.own["global"] or (key in self.effective["global"] and not is_ours)


def closing_lines(config: Config, samba: NodeSamba) -> Iterator[str]:
    """A guest has no key to sign with. With `smb encrypt` in [global],
    Samba also asks guests to encrypt, and Linux then cannot mount. The line in each other share of ours protects it."""
    has_guests = bool(samba.guest_shares) or config.samba.guest_fallback is True
    wanted = {} if has_guests else {"smb encrypt": "desired"}
    wanted["restrict anonymous"] = "1" if has_guests or samba.admits_smb1 else "2"  # with 2, no guest could connect
    if not (has_guests or samba.admits_smb1):
        wanted["server signing"] = "mandatory"
    if config.samba.multichannel is None and config.samba_addresses:
        wanted["server multi channel support"] = "no"
    if samba.accounts_expire:  # only PAM keeps such an account out, but it makes each login slow
        wanted["obey pam restrictions"] = "yes"
    if samba.knows_directory_leases:  # a restore or an NFS client breaks no lease, so Windows would keep an old listing
        wanted["smb3 directory leases"] = "no"
    yield from (f"{option} = {value}" for option, value in wanted.items() if not samba.has_chosen(option))
    if not has_guests:  # Debian's smb.conf takes each unknown name for a guest, who could list the shares
        yield "map to guest = never"


def render_closed_conf(config: Config, samba: NodeSamba) -> str:
    """Return the text of CLOSED_CONF."""
    return "".join(f"{line}\n" for line in (f"# {GENERATED_FILE_NOTICE}", *closing_lines(config, samba)))


def parse_node_samba(said: str) -> NodeSamba | None:
    """Parse what `show_samba_settings` prints; None if the node has no Samba that works."""
    sections = OutputSections.parse(said)
    if "[global]" not in (effective := sections.get("effective") or ""):
        return None
    own, ours = parse_sections(sections.get("own") or ""), (sections.get("ours") or "").strip()
    expire, knows_leases = (sections.get(name) is not None for name in ("accounts-expire", "directory-leases"))
    return NodeSamba(parse_sections(effective), own, ours, expire, knows_leases)


async def _read_samba(config: Config, transport: Transport, node: str) -> NodeSamba | None:
    """Other findings name a node that is silent, or whose smb.conf is wrong."""
    call = ("show_samba_settings", config.samba.smb_conf, CLOSED_CONF)
    return parse_node_samba(output_of(await call_node(transport, node, SCRIPT, call)) or "")


async def _look(question: Question) -> Answer:
    config, problems, differences = question.config, list[Problem](), list[Difference]()
    nodes = question.storing if config.share and takes_modules(config) else ()
    for node, samba in (await ask_each(nodes, partial(_read_samba, config, question.remote.transport))).items():
        if samba is not None and render_closed_conf(config, samba).strip() != samba.ours:
            what = f"Samba on {node} may be open to strangers, or closed to guests"
            why = f"{CLOSED_CONF} is missing, or does not fit smb.conf or this Samba"
            problems.append(Problem(OPEN_TO_STRANGERS, node, what, why, Advice("to correct that", UP)))
            lines = ", ".join(f"`{one}`" for one in closing_lines(config, samba)) or "no setting of ours"
            differences.append(Difference.of(node, PartState.DIFFERENT, f"Against strangers, {node} has {lines}."))
        elif samba is not None and (question.thorough or question.after_change):
            problems += _left_open(config, node, samba)
    return Answer(problems, differences=differences)


async def _apply(work: PartWork) -> None:
    if (samba := await _read_samba(work.config, work.site.remote.transport, work.node)) is None:
        raise StepFailedError(f"testparm cannot read {work.config.samba.smb_conf}")
    await work.call(SCRIPT, ("write_closed_conf", CLOSED_CONF, render_closed_conf(work.config, samba)))


CLOSED_SAMBA = KeptPart("settings against strangers", _look, _apply, needs_shares=True)


def _left_open(config: Config, node: str, samba: NodeSamba) -> Iterator[Problem]:
    """Guests that cluster.toml admits need no remark."""
    reasons = [f"[{name}] admits guests" for name in samba.guest_shares if name not in config.share]
    reasons += ["`server min protocol` admits SMB 1"] * samba.admits_smb1
    if reasons:
        what = f"the clients of {node} need not sign"
        advice = advise_decision("if no device needs that, remove it from smb.conf, and type `up`", "what travels how")
        yield Problem(OPEN_TO_STRANGERS, node, what, f"in {config.samba.smb_conf}, {', and '.join(reasons)}", advice)
