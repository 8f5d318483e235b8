"""The set-up that `test_stack_grow.py` shares with other tests."""

from __future__ import annotations

from tests.lab.stack_cluster import DEVICE, MOUNT, StackCluster

MIB = 2**20
WRITER = f"""
cat >/usr/local/sbin/writer <<'END'
#!/bin/bash
# One file after the other, each with its sum beside it; the count is of those that were synced.
count=0
while [ ! -e /run/writer.stop ]; do
    count=$((count + 1)); file={MOUNT}/$1.$((count % 40))
    head -c 100000 /dev/urandom >$file && sync $file && sha256sum $file >/run/writer.sum.$((count % 40)) ||
        echo failed $count >>/run/writer.failed
    echo $count >/run/writer.count
done
END
chmod 755 /usr/local/sbin/writer; rm -f /run/writer.*
setsid writer $(uname -n) >/dev/null 2>&1 </dev/null &
"""
WRONG = "cat /run/writer.failed 2>/dev/null; sha256sum -c /run/writer.sum.* | grep -v ': OK$'"


def seen(nodes: StackCluster, node: str) -> tuple[int, int]:
    """MiB of the volume as that kernel has it, and of the file system as that node counts it."""
    text = nodes.sh(node, f"cat /sys/class/block/$(basename $(readlink -f {DEVICE}))/size; stat -f -c '%b %S' {MOUNT}")
    sectors, blocks, block = map(int, text.split())
    return sectors * 512 // MIB, blocks * block // MIB
