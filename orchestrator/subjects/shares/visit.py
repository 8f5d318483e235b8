"""Has a serving node ask its real daemons for each share and export, at the addresses that clients use.

No user's password is known here, and a login in a user's name would stand in the logs. So the visitor is anonymous. It
opens a share that has guests, and follows any other share up to the point where Samba asks for a user. The trial of the
shares covers what lies behind that point.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_address, ip_network

from attrs import frozen

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.shares import visit_on_node as answers
from orchestrator.subjects.shares.section import ShareSection, option_id
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import PACKAGE
from states.health.unserved import refusing_export_problem, unreached_share_problem, untried_shares_problem
from states.model.problem import Problem
from states.model.remedy import CHECK, advise_repair

SCRIPT = """visit_daemons() { # PROGRAM JSON
	printf '==visit\\n'
	if [ -x /usr/bin/python3 ]; then /usr/bin/python3 -IS -c "$1" "$2" 2>&1; else echo python3 is not installed; fi
	printf '==visited\\n'
}"""
SMB_FAULTS = {
    answers.NOT_LISTENING: "nothing listens at port 445",
    answers.CLOSED: "smbd closes the connection",
    "C00000CC": "a client gets NT_STATUS_BAD_NETWORK_NAME",
    "C0000034": "a client gets NT_STATUS_OBJECT_NAME_NOT_FOUND",
    "C000003A": "a client gets NT_STATUS_OBJECT_PATH_NOT_FOUND",
    "C0000001": "a client gets NT_STATUS_UNSUCCESSFUL",
}
NFS_FAULTS = {
    answers.NOT_LISTENING: "nothing listens at port 2049",
    answers.CLOSED: "the NFS server closes the connection",
    answers.UNLISTED: "the NFS server does not list its folder",
    "1": "the NFS server admits no client",
    "2": 'a client gets "No such file or directory"',
    "5": 'a client gets "Input/output error"',
    "20": 'a client gets "Not a directory"',
    "70": 'a client gets "Stale file handle"',
}
"""Other answers are about the visitor, such as its lack of a Kerberos ticket."""


def runs_command(share: ShareSection) -> bool:
    """Whether the share's own `options` run a command for each client."""
    return not {"rootpreexec", "preexec", "exec", "rootpostexec", "postexec"}.isdisjoint(map(option_id, share.options))


@frozen
class Visit:
    """`with_shares`, `with_exports`: the node serves these."""

    config: Config
    node: str
    with_shares: bool
    with_exports: bool

    @property
    def _shares(self) -> list[str]:
        return [name for name, one in self.config.share.items() if not runs_command(one)]

    @property
    def _addresses(self) -> dict[str, list[str]]:
        smb = self.config.samba_addresses if self.with_shares and self._shares else ()
        nfs = filter(None, [self.config.nfs_address] * self.with_exports)
        return {"smb": [str(ip_address(one)) for one in smb], "nfs": [str(ip_address(one)) for one in nfs]}

    @property
    def limit_seconds(self) -> float:
        """The longest time that `calls` take."""
        return 2 * answers.LIMIT_SECONDS * sum(map(len, self._addresses.values()))

    @property
    def calls(self) -> list[Call]:
        """The calls of SCRIPT; none if the node serves nothing at a known address."""
        if not any(self._addresses.values()):
            return []
        exports = [
            ("/".join((self.config.mount_of(one), *one.folder_names)), one) for one in self.config.export.values()
        ]
        asked = {
            "shares": self._shares,
            "exports": [path for path, _ in exports],
            "admitted": [path for path, one in exports if _admits(one, self.config.nfs_address)],
        }
        program = (PACKAGE / "subjects/shares/visit_on_node.py").read_text("utf-8")
        return [("visit_daemons", program, json.dumps(asked | self._addresses))]

    def problems(self, sections: OutputSections, *, is_usual_smb: bool) -> Iterator[Problem]:
        """Yield the problems in the output of `calls`. `is_usual_smb`: smb.conf allows SMB 2 at port 445."""
        if (said := sections.get("visit")) is None:
            return
        try:
            found = json.loads(said)
        except ValueError:
            yield untried_shares_problem(self.node, said.strip().rpartition("\n")[2] or "python3 has printed nothing")
            return
        for address, results in found["smb"].items() if is_usual_smb else ():
            yield from self._share_problems(address, results)
        for address, results in found["nfs"].items():
            for name, result in zip(self.config.export, results, strict=False):
                if result in NFS_FAULTS:
                    yield refusing_export_problem(name, self.node, f"at {address}, {NFS_FAULTS[result]}")
        for address, results in (*found["smb"].items(), *found["nfs"].items()):
            if answers.SILENT in results:
                yield untried_shares_problem(self.node, f"a client of {address} got no answer in time")

    def _share_problems(self, address: str, results: list[str]) -> Iterator[Problem]:
        task = f"on {self.node}, correct what `testparm -s` and Samba's log show, and restart smbd"
        for name, result in zip(self._shares, results, strict=False):
            if result in SMB_FAULTS:
                seen, advice = f"at {address}, {SMB_FAULTS[result]}", advise_repair(self.node, task, CHECK)
                yield unreached_share_problem(name, self.node, seen, advice, is_now=True)


def _admits(export: ExportSection, address: str) -> bool:
    """Names and netgroups do not count, because only the NFS server can resolve them."""
    for client in (*export.read, *export.write) if address else ():
        with suppress(ValueError):
            if client == "*" or ip_address(address) in ip_network(client):
                return True
    return False
