"""`up` removes the announcer, also after the last share has left cluster.toml."""

from __future__ import annotations

from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from orchestrator.subjects.discovery import files
from orchestrator.subjects.shares.section import ShareSection
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started
from tests.support.parts import keep

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built


def test_a_file_without_shares_removes_its_own_announcer_and_not_that_of_another_file(tmp_path):
    before = file_server_config(team=ShareSection())
    after, name = evolve(before, share={}), before.storage_nodes[0]
    another = evolve(after, service={"db": evolve(after.service["files"], mount="/srv/file")})
    facts = SimpleNamespace(nodes=[SimpleNamespace(name=name, reachable=True)])
    with started(tmp_path, [name]) as (node,):
        node.write("/usr/local/bin/systemctl", "#!/bin/sh\n", 0o755)
        node.write(files.UNIT_PATH, files.announcer_unit(before))
        node.write(f"{files.FOLDER}/machine-id", "")
        for config, left in ((another, 2), (after, 0), (after, 0)):
            assert not anyio.run(keep, files.ANNOUNCER, config, ContainerTransport([node]), facts).problems
            assert len(node.run('ls -d "$@"', files.UNIT_PATH, files.FOLDER).stdout.split()) == left
