"""The servers on this machine's kernel, where a system call costs what it costs on a server.

They have Samba, ctdb and the flusher as `up` sets them. They lack DRBD, GFS2, the supervisors and the guard.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fixtures.lab.containers import NAMES, Container, containers
from orchestrator.config import Config, load
from orchestrator.subjects.flusher.files import FOLDER, flusher_files
from orchestrator.subjects.flusher.on_node.settings import LOG_LEVEL_FILE
from orchestrator.subjects.shares.section import SHARES_GROUP
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from tests.bench.capacity.servers import ADD_USER, ONE_SERVES, PLAIN, PLAIN_SAMBA, Server
from tests.ctdb import pair_support as ctdb
from tests.users import pair_support as service

AS_INIT = """admins = ["@admins"]
streams = true
[share.files]
path = "files"
write = ["*"]
[versions]
[supervise]
on_nodes = true
"""
PREPARE = f"""set -e
groupadd admins; groupadd -f -g {SHARES_GID} {SHARES_GROUP}
python3 -IS {FOLDER} serve 2>/run/flusher.log &
until [ -e {LOG_LEVEL_FILE} ]; do sleep 0.1; done
"""
MAKE_SHARE = f"install -d -m 2770 -g {SHARES_GROUP} /srv/files/files"


def _server(*nodes: Container) -> Server:
    return Server([*nodes[0].argv()[:2], "--net"], {one.address: one.processor_seconds for one in nodes})


def _start_flusher(config: Config, node: Container) -> None:
    node.give_fuse()
    for path, text in flusher_files(config, node.name).items():
        node.write(f"{FOLDER}/{path}", text)
    node.run(PREPARE, check=True)


@contextmanager
def both_serve(folder: Path) -> Iterator[Server]:
    with containers(folder) as nodes:
        pair = ctdb.Pair(folder, *nodes)
        pair.configure(ctdb.with_ctdb("10.99.0.50/24", "10.99.0.51/24") + AS_INIT)
        for node in nodes:
            _start_flusher(pair.config, node)
        pair.start("ctdb", "samba", "addresses")
        for node in nodes:
            node.run(f"{ADD_USER} && {MAKE_SHARE}", check=True)
        yield _server(*nodes)


@contextmanager
def _one_serves(folder: Path) -> Iterator[Server]:
    with service.started_pair(folder) as pair:
        pair.path.write_text(f"{service.CLUSTER}[samba]\n{AS_INIT}")
        _start_flusher(load(pair.path), pair.first)
        pair.serve(pair.first)
        pair.first.run(f"{ADD_USER} && {MAKE_SHARE}", check=True)
        yield _server(pair.first)


@contextmanager
def _plain(folder: Path) -> Iterator[Server]:
    with containers(folder, NAMES[:1]) as (node,):
        node.run(f"{PLAIN_SAMBA}smbd && until ss -Hltn sport 445 | grep -q .; do sleep 0.1; done", check=True)
        yield _server(node)


RIVALS = {PLAIN: _plain, ONE_SERVES: _one_serves}
