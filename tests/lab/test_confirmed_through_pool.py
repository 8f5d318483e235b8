"""Both nodes lose their power within a second after Samba has confirmed a change. Each node's own pool has to have it.

After a version, the first write to a chunk gives that chunk a new place, which the pool at first has only in its memory.
"""

import os

import pytest

from fixtures.lab.layout import CLIENT
from orchestrator.subjects.flusher.files import FOLDER, UNIT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.pool_support import HOW_TO_MOUNT, MOUNT

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
CUTS = int(os.environ.get("ORCHESTRATE_POOL_CUTS", "10"))
KEEP_OPEN = "setsid -f sleep 3000 >/dev/null 2>&1"
BLOCK = "yes $word | head -c 65536 | dd bs=64K iflag=fullblock status=none"
CHANGES = {
    "overwrite": f"{{ {BLOCK} seek=40 conv=notrunc >&3 && {KEEP_OPEN}; }} 3<>file",
    "append": f"{{ {BLOCK} >&3 && {KEEP_OPEN}; }} 3>>file",
    "rename": "mv file $word",
}
READ_POOL = """set -e
own='--config global/use_lvmlockd=0'
lvcreate -qq $own -s -kn -n seen pair/r0 && mount {how} /dev/pair/seen /mnt
cd /mnt/files && {{ [ -e {word} ] && echo 1 || grep -ac {word} file || :; }} && cd /
umount /mnt && udevadm settle && lvremove -qq -y $own pair/seen
"""
WITHOUT_THE_FLUSH = f"""sed -i '/if report.operation == FSYNC:/{{n;s/True/False/}}' \\
    {FOLDER}/orchestrator/subjects/flusher/on_node/reports.py && systemctl restart {UNIT}"""


def nodes_that_lose(pair, change, word):
    """Each node boots alone, so that no resync brings what its disk has lost."""
    lab, lost = pair.lab, []
    day.smbclient(pair, pair.anna, [f"put {day.local_file(pair, 4096)} file"])
    day.take_version(pair)
    until(lambda: ",sync" not in "".join(pair.both("findmnt -no OPTIONS /srv/files").values()), "the flusher works")
    lab.run(CLIENT, f"{MOUNT} /plain && cd /plain && word={word} && {CHANGES[change]}", check=True, timeout=300)
    for node in (N1, N2):  # `power_off` would give the second node time to flush
        lab.hang(node)
    for machine in (N1, N2, CLIENT):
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


@where_both_serve
def test_without_the_flush_after_an_fsync_a_pool_loses_a_write(finished):
    def loses(number):
        for node in (N1, N2):
            finished.lab.run(node, WITHOUT_THE_FLUSH, check=True, timeout=300)
        return nodes_that_lose(finished, "overwrite", f"control{number}x")

    assert any(map(loses, range(CUTS)))
