"""`check` calls a name in a share's lists unknown only if Samba does not find it."""

from __future__ import annotations

import anyio

from fixtures.local_transport import LocalTransport
from fixtures.sim.layers.service.serving import file_server_config
from orchestrator.subjects.shares import unknown_names
from orchestrator.subjects.shares.section import ShareSection

ACCOUNTS = "user:Anna-x:70000:70000\ngroup:Anna-x:70000:\ngroup:sales-x:70001:Anna-x\ngroup:old-x:2000:Anna-x\n"


def test_another_case_is_named_only_where_samba_minds_it(tmp_path, monkeypatch):
    """Samba 4.22 admits Anna-x by each of `found`, and by none of `skipped`."""
    (tmp_path / "accounts").write_text(ACCOUNTS)
    monkeypatch.setattr(unknown_names, "RECORD_PATHS", {"ACCOUNTS_FILE": str(tmp_path / "accounts")})
    server = file_server_config(team=ShareSection()).server_name
    found = ["@Sales-x", "anna-x", rf"{server}\anna-x", rf"@{server.lower()}\Sales-x"]
    skipped = ["@ANNA-x", "@Old-x", "@sale-x"]
    config = file_server_config(team=ShareSection(write=[*found, *skipped]))
    problems = anyio.run(unknown_names.unknown_name_findings, config, LocalTransport(), config.storage_nodes[0])
    assert [one.evidence.split()[0] for one in problems] == skipped
