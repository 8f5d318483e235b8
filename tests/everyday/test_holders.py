"""Who holds a file, asked on the node of a real smbd."""

from __future__ import annotations

import ast
import json
from pathlib import Path

import pytest

from fixtures.lab.containers import NAMES, SHARED
from orchestrator.subjects.clients import holders
from tests.everyday.clients_support import ATTRIBUTES, FULL, READ, WRITE, holding, start_samba
from tests.support.containers import started

SOURCE = Path(holders.__file__).read_text()
ASK = f"import json, sys\nasked = FileHolders({SHARED!r})\nprint(json.dumps([asked.holder_of(one) for one in sys.argv[1:]]))"


def ask(node, *paths):
    return node.run('python3 - "$@"', *paths, stdin=f"{SOURCE}\n{ASK}")


def test_it_is_python_3_9():
    ast.parse(SOURCE, feature_version=(3, 9))


def test_samba_names_the_holder_and_its_silence_is_an_error(tmp_path):
    anna, bob = "anna at 127.0.0.1", "bob at 127.0.0.1"
    right = {"R&D   für 19%": anna, "full": anna, "tagged": anna, "link": anna, "read": bob}
    right |= {"looked at": "", "elsewhere": "", "missing": ""}
    with started(tmp_path, NAMES[:1]) as (node,):
        assert json.loads(ask(node, "full").stdout) == [""]
        start_samba(node)
        with (
            holding(node, "anna", ("R&D   für 19%", WRITE, 7), ("full", FULL, 0), ("tagged:note", WRITE, 7)),
            holding(node, "bob", ("read", READ, 7), ("looked at", ATTRIBUTES, 7)),
            holding(node, "bob", ("elsewhere", WRITE, 0), share="other"),
        ):
            node.run(f"ln {SHARED}/full {SHARED}/link", check=True)
            assert dict(zip(right, json.loads(ask(node, *right).stdout), strict=True)) == right
        node.write("/usr/local/bin/smbstatus", "#!/bin/sh\necho no database >&2; exit 1", 0o755)
        assert "OSError: smbstatus does not tell which files are open: no database" in ask(node, "full").stderr


def test_an_nfs_client_is_found_by_the_inode(tmp_path, monkeypatch):
    (client := tmp_path / "clients" / "3").mkdir(parents=True)
    for name in ("held", "delegated"):
        (tmp_path / name).touch()
    held, delegated = (holders._inode_of(str(tmp_path / name))[0] for name in ("held", "delegated"))
    (client / "info").write_text('clientid: 0x6d\naddress: "[fd00::40]:871"\ncallback address: "10.0.0.1:0"\n')
    (client / "states").write_text(
        f'- 0x03: {{ type: open, access: -w, deny: --, superblock: "{held}", filename: "a/held", owner: "open id:" }}\n'
        f'- 0x04: {{ type: deleg, access: r, superblock: "{delegated}", filename: "a/delegated" }}\n'
    )
    monkeypatch.setattr(holders, "NFS_CLIENTS", client.parent)
    monkeypatch.setattr(holders, "_smb_holders", lambda _: {})
    asked = holders.FileHolders(str(tmp_path))
    assert (asked.holder_of("held"), asked.holder_of("delegated")) == ("an NFS client at fd00::40", "")


@pytest.mark.parametrize("said", ["", "Usage: smbstatus", "PID     Username\n---\n\nlocked file list truncated\n"])
def test_no_answer_is_not_taken_for_no_open_file(said):
    with pytest.raises(ValueError, match=r"\w"):
        holders.parse_smbstatus(said)
