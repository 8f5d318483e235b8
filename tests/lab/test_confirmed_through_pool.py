"""Both nodes lose their power within a second after Samba has confirmed a change. Each node's own pool has to have it.

After a version, the first write to a chunk gives that chunk a new place, which the pool at first has only in its memory.
"""

import os
import subprocess
import sys

import pytest

from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.pool_support import HOW_TO_MOUNT

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
CUTS = int(os.environ.get("ORCHESTRATE_POOL_CUTS", "10"))
CHANGE = f"""
import sys, smbclient
change, word, share = *sys.argv[1:], "//10.99.0.50/files"
smbclient.register_session("10.99.0.50", "{day.USER}", "{day.PASSWORD}")
if change == "rename":
    smbclient.rename(f"{{share}}/file", f"{{share}}/{{word}}")
else:
    file = smbclient.open_file(f"{{share}}/file", "r+b", buffering=0)
    file.write(b"first")  # so that the journal has a chunk of its own, and is written at once
    file.seek(*((0, 2) if change == "append" else (40 << 16,)))
    file.write((f"{{word}}\\n".encode() * 65536)[:65536])
print("confirmed", flush=True)
sys.stdin.read()
"""
READ_POOL = """set -e
own='--config global/use_lvmlockd=0'
lvcreate -qq $own -s -kn -n seen pair/r0 && mount {how} /dev/pair/seen /mnt
cd /mnt/files && {{ [ -e {word} ] && echo 1 || grep -ac {word} file || :; }} && cd /
umount /mnt && udevadm settle && lvremove -qq -y $own pair/seen
"""


def nodes_that_lose(pair, change, word):
    """Each node boots alone, so that no resync brings what its disk has lost."""
    lab, lost = pair.lab, []
    day.smbclient(pair, pair.anna, [f"put {day.local_file(pair, 4096)} file"])
    day.take_version(pair)
    until(lambda: ",sync" not in "".join(pair.both("findmnt -no OPTIONS /srv/files").values()), "the flusher works")
    argv = [*lab.network.enter(), sys.executable, "-c", CHANGE, change, word]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout.readline() == "confirmed\n"
        for node in (N1, N2):  # `power_off` would give the second node time to flush
            lab.hang(node)
        client.kill()
    for machine in (N1, N2):
        lab.power_off(machine)
    for node in (N1, N2):
        lab.power_on(node)
        until(lambda node=node: lab.run(node, "test -b /dev/pair/r0").returncode == 0, "the pool is active", 1)
        lines = lab.run(node, READ_POOL.format(how=HOW_TO_MOUNT[pair.layout], word=word), check=True, timeout=300)
        lost += [node] * (int(lines.stdout) < (1 if change == "rename" else 65536 // len(f"{word}\n")))
        if node == N1:
            lab.power_off(node)
    lab.up()
    until(lambda: pair.run("up", timeout=900).code == 0, "`up` succeeds")  # a supervisor gives up after three blackouts
    print(f"{change}: lost on {lost}", flush=True)
    return lost


@in_both_layouts
def test_each_pool_has_each_confirmed_change(finished):
    changes = ("overwrite", "append", "overwrite", "rename") * CUTS
    assert not [node for number in range(CUTS) for node in nodes_that_lose(finished, changes[number], f"cut{number}x")]
