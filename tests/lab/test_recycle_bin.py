"""A file that was made and deleted between two versions comes back, on a pair as `init` makes it."""

from __future__ import annotations

import re
import shlex

import pytest
from attrs import evolve

from tests.lab import working_day_support as day
from tests.lab.growing_office_support import typed
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.versions_support import serving

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(1800)]
TOP = "/srv/files/files"


@in_both_layouts
def test_two_users_get_back_what_no_version_has(finished):
    pair, anna = finished, finished.anna
    typed(pair, f"echo {day.PASSWORD} | orchestrate user add --password-stdin bob")
    bob = evolve(anna, user="bob", addresses=anna.addresses[::-1])
    day.smbclient(pair, anna, ["mkdir drafts"])
    for kib, who in enumerate((anna, bob), 1):
        path = f"drafts/Brief {who.user}.odt"
        day.smbclient(pair, who, [f'put {day.local_file(pair, kib)} "{path}"', f'del "{path}"'])
    for kib, who in enumerate((anna, bob), 1):
        path = f"drafts/Brief {who.user}.odt"
        advice = re.search(r"orchestrate versions .*", typed(pair, f"orchestrate audit {shlex.quote(f'files/{path}')}"))
        typed(pair, f"{advice[0]} --yes")
        day.smbclient(pair, who, [f'get "{path}" back'])
        assert (pair.folder / "back").read_bytes() == (pair.folder / day.local_file(pair, kib)).read_bytes()


def test_a_deleted_folder_comes_back_in_its_last_state(finished):
    pair, anna = finished, finished.anna
    old, new = day.local_file(pair, 1), day.local_file(pair, 2)
    day.smbclient(pair, anna, ["mkdir case", f"put {old} case/same", f"put {old} case/changed"])
    day.take_version(pair)
    day.smbclient(
        pair, anna, [f"put {new} case/changed", "mkdir case/later", f"put {new} case/later/new", "deltree case"]
    )
    typed(pair, "orchestrate versions restore files/case --yes")
    sizes = pair.sh(serving(pair), f"cd {TOP}/case && stat -c %s same changed later/new").split()
    assert sizes == ["1024", "2048", "2048"]
    day.smbclient(pair, anna, [f"put {old} case/later/more"])


def test_the_bin_gives_way(finished):
    pair, anna = finished, finished.anna
    free_mib = int(pair.sh(serving(pair), f"df -m --output=avail {TOP}").split()[1])
    pair.lab.run(serving(pair), f"fallocate -l {free_mib * 7 // 8}M {TOP}/large", check=True)
    day.smbclient(pair, anna, ["del large"])
    until(
        lambda: not pair.sh(serving(pair), "find /srv/files/.orchestrate/bin -name large"), "the bin has given way", 2
    )
