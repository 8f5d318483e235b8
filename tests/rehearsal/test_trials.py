"""Trials and the comparison on Debian's real programs. Those that need systemd or DRBD are in `make torture`."""

from __future__ import annotations

from functools import partial

import anyio
import pytest
from attrs import evolve

from fixtures.sim.on_nodes.stack import on_nodes_config
from orchestrator.abilities.rehearsal.dependencies import BEGAN, DependencyComparer
from orchestrator.abilities.rehearsal.node_calls import TrialRunner
from orchestrator.abilities.rehearsal.trials import Trial
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

CONF = "/etc/samba/smb.conf"
SMBD = ("try_smbd", CONF, "/srv/files")


@pytest.fixture
def nodes(tmp_path):
    with started(tmp_path) as made:
        yield made


def runner(nodes):
    config = on_nodes_config(witness=False)
    with_samba = {name: evolve(one, units=["smbd"]) for name, one in config.service.items()}
    return TrialRunner(evolve(config, service=with_samba), ContainerTransport(nodes))


def tried(nodes, call):
    (said,) = anyio.run(runner(nodes).run_trials, nodes[1].name, [Trial(call, "", "")]).values()
    return said


@pytest.mark.parametrize(
    ("call", "decay", "named"),
    [
        (SMBD, "rm /usr/lib/*/libtalloc.so*", "libtalloc"),
        (SMBD, "sed -i /^nobody:/d /etc/passwd; sed -i 's/ systemd//' /etc/nsswitch.conf", "guest"),
        (("try_samba_settings", CONF), f"echo 'vfs objects = gone' >>{CONF}", "gone"),
        (("try_samba_settings", CONF), f"printf '[global]\\nsecurity = share\\n' >>{CONF}", "security"),
        (("try_run_folder",), "mount -t tmpfs -o size=4k small /run/orchestrate", "No space left"),
        (("try_tools",), "chmod -x /usr/bin/ping", "ping"),
        (("try_mount", "/srv/other", "tmpfs"), "mount -t tmpfs backup /srv/other", "backup"),
        (
            ("try_mount", "/srv/other", "ext4"),
            "printf '#!/bin/sh\\n/opt/gone' >/sbin/mount.ext4; chmod +x /sbin/mount.ext4",
            "/opt/gone",
        ),
    ],
)
def test_a_trial_passes_until_the_decay_and_then_names_it(nodes, call, decay, named):
    assert tried(nodes, call) == ""
    nodes[1].run(decay, check=True)
    assert named in tried(nodes, call)


def test_the_trial_of_smbd_leaves_nothing_behind(nodes):
    traces = "find /var /srv /run -type f -printf '%p %C@\\n' | sort; cat /proc/mounts; grep -x 'smbd.*' /proc/*/comm"
    before = nodes[1].run(traces).stdout
    assert tried(nodes, SMBD) == ""
    assert nodes[1].run(traces).stdout == before


def test_a_difference_counts_until_the_standby_has_served_with_it(nodes, tmp_path):
    (service,) = runner(nodes).config.service
    comparer = DependencyComparer(runner(nodes), service, nodes[1].name, nodes[0].name, tmp_path / "served-with")
    compare = partial(anyio.run, partial(comparer.compare, changed=True))
    nodes[1].run(f"echo '# a comment' >>{CONF}", check=True)
    assert compare() is None
    nodes[1].run(f"echo 'hosts allow = 192.0.2.' >>{CONF}", check=True)
    assert CONF in compare().said
    anyio.run(comparer.remember_as_working, BEGAN)
    assert compare() is None
    nodes[1].run(f"echo 'hosts deny = ALL' >>{CONF}", check=True)
    assert CONF in compare().said
    nodes[1].run("chmod 700 /srv", check=True)
    assert "the rights of /srv" in compare().said
