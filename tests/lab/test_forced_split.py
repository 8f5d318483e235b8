"""Split brains whose start DRBD no longer knows end with the victim's files back, while a client writes on."""

from __future__ import annotations

import re
import shlex

import pytest

from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.smb_client import writing_to
from tests.lab.task_pages import type_here

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
TOP = "/srv/files/files"
MISTAKES = {
    "forced twice": f"{day.UP_ALONE}drbdadm primary --force r0; drbdadm secondary r0; drbdadm outdate r0; drbdadm primary --force r0",
    "new metadata": f"drbdadm create-md --force r0; {day.UP_ALONE}drbdadm primary --force r0",
}
WRITE_ALONE = f"""{day.MOUNT_BY_HAND}cd /mnt/files
seq 5000 >new.txt; chown anna new.txt; echo victim >both.txt; cd /; umount /mnt
"""


@in_both_layouts
def test_the_typed_advice_brings_the_files_back(own_copy):
    pair, lab = own_copy, own_copy.lab
    mistake = "forced twice" if pair.both_serve else "new metadata"
    lab.run(N1, f"cd {TOP}; for one in theirs gone both last; do seq 3000 >$one.txt; sync; done", check=True)
    day.type_and_succeed(pair, f"orchestrate down --node {N2}")
    lab.run(N1, f"cd {TOP}; echo survivor | tee theirs.txt both.txt; rm gone.txt; sync", check=True)
    with writing_to(lab, "10.99.0.50", "files", f"{day.USER}%{day.PASSWORD}") as client:
        lab.cut(N2, "repl")
        lab.run(N2, f"set -e\n{MISTAKES[mistake]}{WRITE_ALONE}", check=True, timeout=300)
        lab.heal()
        until(lambda: "recover-splitbrain r0 --plan" in type_here(pair, "orchestrate status").out, "it is named")
        plan = type_here(pair, "orchestrate recover-splitbrain r0 --plan", timeout=600)
        print(plan.out)
        assert (plan.code, "new.txt" in plan.out, "anna" in plan.out, "lost+found" in plan.out) == (
            10,
            True,
            True,
            False,
        )
        said = day.type_and_succeed(pair, re.search(rf"orchestrate .*--victim {N2} .*", plan.out)[0])
        print(said)
        assert " -> " not in said
        put_back = shlex.split(re.search(r"orchestrate .*splitbrain put-back .*", said)[0])
        print(day.type_and_succeed(pair, shlex.join((*put_back, "--yes"))))
    print(f"the client's longest pause: {client.longest:.1f} s")
    assert client.logins == 1
    found = pair.sh(N1, f"cd {TOP}; wc -l <new.txt; stat -c %U new.txt; cat theirs.txt both.txt both*conflict*")
    assert found.split() == ["5000", "anna", "survivor", "survivor", "victim"]
    assert mistake == "new metadata" or pair.sh(N1, f"cd {TOP}; ls gone* theirs* 2>/dev/null").split() == ["theirs.txt"]
    assert "Files are served" in day.type_and_succeed(pair, "orchestrate status")
    day.type_and_succeed(pair, "orchestrate verify r0")
