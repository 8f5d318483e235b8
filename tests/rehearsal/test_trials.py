"""Trials and the comparison on Debian's real programs. Those that need systemd or DRBD are in `make torture`."""

from __future__ import annotations

from functools import partial

import anyio
import pytest
from attrs import evolve

from fixtures.sim.on_nodes.stack import on_nodes_config
from orchestrator.subjects.rehearsal.dependencies import BEGAN, DependencyComparer
from orchestrator.subjects.rehearsal.node_calls import TrialRunner
from orchestrator.subjects.rehearsal.trials import Trial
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
        (SMBD, "mkdir -p /run/samba/msg.lock; chmod 750 /run/samba/msg.lock", "/run/samba/msg.lock"),
        (("try_samba_settings", CONF), f"echo 'vfs objects = gone' >>{CONF}", "gone"),
        (("try_samba_settings", CONF), f"printf '[global]\\nsecurity = share\\n' >>{CONF}", "security"),
        (("try_run_folder",), "mount -t tmpfs -o size=4k small /run/orchestrate", "No space left"),
        (("try_ctdb",), "find /usr/lib* -name ctdb_takeover_helper -delete", "ctdb_takeover_helper"),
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


MODULES = """
k=$(uname -r)-next; d=/lib/modules/$k; mkdir -p /boot $d/kernel; : >/boot/vmlinuz-$k; echo module >$d/kernel/gfs2.ko
printf '#!/bin/sh\\n[ $4 = gfs2 ] && echo "insmod /lib/modules/$2/kernel/$4.ko "\\n' >/usr/local/sbin/modprobe
chmod +x /usr/local/sbin/modprobe
"""


def test_modules_are_looked_for_in_the_kernel_that_boots_next(nodes):
    """A container has no kernel, so a script stands for modprobe. `tests/lab/test_both_serve_ready.py` has the real one."""
    nodes[1].run(MODULES, check=True)
    assert tried(nodes, ("try_modules", "gfs2")) == ""
    assert tried(nodes, ("try_modules", "gfs2", "dlm")).endswith("-next has no module dlm")
    nodes[1].run("rm /lib/modules/*-next/kernel/gfs2.ko", check=True)
    assert tried(nodes, ("try_modules", "gfs2")).endswith("-next/kernel/gfs2.ko is missing")
