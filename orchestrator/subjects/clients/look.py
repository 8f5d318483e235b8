"""Asks the nodes who is connected, and which files are open or locked."""

from __future__ import annotations

import os
import posixpath
import re
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping

from attrs import evolve, field, frozen

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, complaint_of
from orchestrator.subjects.clients.holders import SMBSTATUS, parse_nfs_address, parse_nfs_states, parse_smbstatus
from orchestrator.subjects.versions.validate import served_folders
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited, Transport

SMB, NFS = "SMB", "NFS"
SMBSTATUS_SECONDS = 30


@frozen
class Session:
    """One user of one machine. `key`: smbd's process, with ctdb's number of the node before it, or the kernel's number
    of an NFSv4 client. NFSv3 has no sessions, and so no key. What a server does not tell is "" or None."""

    protocol: str
    node: str
    key: str
    user: str = ""
    machine: str = ""
    since: int | None = field(default=None, eq=False)
    shares: tuple[str, ...] = field(default=(), eq=False)

    @property
    def who(self) -> str:
        """Such as "anna at 10.99.0.40"; "" if neither is known."""
        return " at ".join(filter(None, (self.user, self.machine)))


@frozen
class HeldFile:
    """`path` is absolute if it is known. NFSv4 tells only the last two names, and NFSv3 only the inode. `inode`: of a
    file of NFS, as NfsState has it."""

    session: Session
    path: str
    writes: bool
    locked: bool
    since: int | None = None
    inode: str = ""


@frozen
class Unasked:
    """`protocol`: "" if the whole node did not answer."""

    node: str
    protocol: str
    why: str


@frozen
class Clients:
    """`files`: each once for each session, the locked ones first. `folders`: the absolute path of each share and
    export. `devices`: the number of each mount that a node has, as NfsState has it. `asked_inodes`: the node and the
    inode of the file that was asked for."""

    sessions: tuple[Session, ...] = ()
    files: tuple[HeldFile, ...] = ()
    unasked: tuple[Unasked, ...] = ()
    folders: Mapping[str, str] = field(factory=dict)
    real_mounts: Mapping[str, str] = field(factory=dict)
    devices: frozenset[str] = frozenset()
    asked_inodes: frozenset[tuple[str, str]] = frozenset()


def clients_script(mounts: Iterable[str], asked: str = "", seconds: int = SMBSTATUS_SECONDS) -> str:
    """What a node runs. `asked`: an absolute path, or "". `seconds`: the limit of smbstatus."""
    calls = [("look_smb_clients", str(seconds), *SMBSTATUS), ("look_mounts", *mounts), ("look_nfs4_clients",)]
    calls += [("look_inode", asked)] * bool(asked)
    return "\n".join((read_scripts("node/look.sh", "subjects/clients/look.sh"), *map(shlex.join, calls), "say done"))


async def look_at_clients(config: Config, transport: Transport, asked: str = "") -> Clients:
    """Ask all nodes with storage."""
    mounts = config.mounts
    script = clients_script(mounts.values(), asked)
    outcomes = await ask_each(
        config.storage_nodes, lambda node: call_node(transport, node, script, limit=SMBSTATUS_SECONDS + 45.0)
    )
    said = {
        node: one.stdout.decode(errors="replace") if isinstance(one, CommandExited) and one.code == 0 else ""
        for node, one in outcomes.items()
    }
    silent = [Unasked(node, "", complaint_of(outcomes[node])) for node, text in said.items() if not text]
    found = parse_clients({node: text for node, text in said.items() if text}, [one.node for one in silent])
    described = {}
    for name, one in served_folders(config).items():
        mount = mounts[one.service or one.filesystem]
        described[name] = posixpath.normpath(f"{found.real_mounts.get(mount, mount)}/{one.path}")
    return evolve(found, unasked=(*silent, *found.unasked), folders={**described, **found.folders})


def parse_clients(said: Mapping[str, str], silent: Collection[str] = ()) -> Clients:
    """Parse the answers of the nodes. Under ctdb each node also tells the sessions of the `silent` ones."""
    answers = {node: OutputSections.parse(text) for node, text in said.items()}
    numbers = {(one.get("ctdb") or "").removeprefix("PNN:"): node for node, one in answers.items()}
    others = [node for node in (*said, *silent) if node in silent or not answers[node].get("ctdb")]
    sessions, files, unasked = list[Session](), list[HeldFile](), list[Unasked]()
    folders, real_mounts, devices, inodes = dict[str, str](), dict[str, str](), set[str](), set[tuple[str, str]]()
    for node, answer in answers.items():
        try:
            for session, held in _smb_clients(node, answer, numbers, others[0] if len(others) == 1 else ""):
                sessions.append(session)
                files += held
        except ValueError as error:
            unasked.append(Unasked(node, SMB, str(error)))
        if answer.get("done") is None or answer.get("nfs4 late") is not None:
            unasked.append(Unasked(node, NFS, "the kernel did not answer in time"))
        for session, held in _nfs4_clients(node, answer.get("nfs4") or ""):
            sessions.append(session)
            files += held
        for name, text in ((name, text) for name, text in answer.found.items() if name.startswith("mount ")):
            top, device, locks = (*text.split("\n", 2), "", "")[:3]
            real_mounts[name.removeprefix("mount ")] = top
            devices |= {device} - {""}
            files += _nfs3_files(node, top, device, locks)
        folders |= re.findall(r"^\[(.*)\]\n\spath = (/[^%\n]*?)/?$", answer.get("shares") or "", re.MULTILINE)
        if found := re.fullmatch(r"(\d+) (\d+) regular.*", answer.get("inode") or ""):
            inodes.add((node, f"{os.major(int(found[1])):02x}:{os.minor(int(found[1])):02x}:{found[2]}"))
    listed = sorted(set(sessions), key=lambda one: (one.protocol != SMB, one.user, one.machine, one.node, one.key))
    return Clients(
        tuple(listed), _each_once(files), tuple(unasked), folders, real_mounts, frozenset(devices), frozenset(inodes)
    )


def _each_once(files: Iterable[HeldFile]) -> tuple[HeldFile, ...]:
    once: dict[tuple[Session, str], HeldFile] = {}
    for one in sorted(files, key=lambda one: one.since or 0):
        first = once.setdefault(key := (one.session, one.inode or one.path), one)
        once[key] = evolve(first, writes=first.writes or one.writes, locked=first.locked or one.locked)
    return tuple(
        sorted(once.values(), key=lambda one: (not one.locked, one.session.protocol != SMB, one.path, one.session.who))
    )


def _smb_clients(
    node: str, answer: OutputSections, numbers: Mapping[str, str], other_node: str
) -> Iterator[tuple[Session, list[HeldFile]]]:
    """`numbers`: the nodes by ctdb's number. `other_node`: the one whose number is not known."""
    if (text := answer.get("smb")) is None:
        return
    sessions, handles = parse_smbstatus(text)
    names = {int(uid): name for name, uid in re.findall(r"^(.*):(\d+)$", answer.get("users") or "", re.MULTILINE)}
    by_session = {one: list[HeldFile]() for one in (*sessions, *(handle.session for handle in handles))}
    made = {}
    for one in by_session:
        where = numbers.get(one.process.partition(":")[0], other_node) if ":" in one.process else node
        user = names.get(one.uid, str(one.uid))
        made[one] = Session(SMB, where, one.process, user, one.address, one.since, one.shares)
    for held in handles:
        by_session[held.session].append(HeldFile(made[held.session], held.path, held.writes, held.locked, held.since))
    # a node that has answered speaks for itself, because only it is sure to know its users' names
    yield from ((made[one], files) for one, files in by_session.items() if made[one].node in (node, other_node))


def _nfs4_clients(node: str, text: str) -> Iterator[tuple[Session, list[HeldFile]]]:
    lines: dict[str, list[str]] = {}
    for number, line in re.findall(r"^/proc/fs/nfsd/clients/(\d+)/\w+:(.*)", text, re.MULTILINE):
        lines.setdefault(number, []).append(line)
    for number, own in lines.items():
        session = Session(NFS, node, number, machine=parse_nfs_address("\n".join(own)))
        states = parse_nfs_states("\n".join(own))
        yield session, [HeldFile(session, one.name or _nameless(one.file), *one[2:], inode=one.file) for one in states]


def _nfs3_files(node: str, top: str, device: str, text: str) -> Iterator[HeldFile]:
    for number, path in dict(re.findall(r"^(\d+) ?(.*)", text, re.MULTILINE)).items():
        inode = f"{device}:{number}"
        yield HeldFile(Session(NFS, node, ""), f"{top}/{path}" if path else _nameless(inode), False, True, inode=inode)


def _nameless(inode: str) -> str:
    return f"inode {inode.rpartition(':')[2]}"
