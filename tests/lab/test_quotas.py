"""A share that has files gets a quota, and each user a limit, on a pair as `init` makes it."""

from __future__ import annotations

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from attrs import evolve

from orchestrator.subjects.versions.paths import format_time
from tests.lab import working_day_support as day
from tests.lab.growing_office_support import as_client, typed
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.task_pages import type_here
from tests.lab.versions_support import listed, serving

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(1800)]
MIB = 1 << 20
SHARE_MIB, USER_MIB, TOLERANCE_MIB = 60, 40, 10
SHARES = '\n[share.home]\nprivate = true\n\n[share.team]\nwrite = ["*"]\n'
QUOTAS = f'quota = "{SHARE_MIB}M"\n\n[quota]\neach_user = "{USER_MIB}M"\nusers = {{anna = "none"}}\n'


@pytest.fixture(scope="module")
def served(finished, writer):
    yield add_team(finished, finished.layout)
    writer.assert_nothing_is_lost(serving(finished))


def add_team(pair, layout):
    pair.at.write_text(pair.at.read_text() + SHARES)
    typed(pair, "orchestrate up --apply-config")
    typed(pair, f"echo {day.PASSWORD} | orchestrate user add --password-stdin bob")
    anna = day.Server(day.ADDRESSES[layout], "team")
    return pair, anna, evolve(anna, user="bob", addresses=anna.addresses[::-1])


def fill(pair, who):
    """Write files of 4 MiB until the server refuses one."""
    for number in range(SHARE_MIB):
        said = as_client(pair, who, "smbclient", "-c", f"put {day.local_file(pair, 4096)} {who.user}-{number}")
        if "NT_STATUS" in said:
            assert "NT_STATUS_DISK_FULL" in said
            return
    pytest.fail(f"{who.user} was not stopped")


def size_and_free_mib(pair, who):
    found = re.search(r"(\d+) blocks of size (\d+)\. (\d+) blocks", day.smbclient(pair, who, ["ls"]))
    return int(found[1]) * int(found[2]) / MIB, int(found[3]) * int(found[2]) / MIB


def stored_mib(pair, folder):
    return int(pair.sh(serving(pair), f"du -sk /srv/files/{folder}").split()[0]) / 1024


def test_a_quota_changes_no_right_and_counts_the_older_files(served):
    pair, anna, bob = served
    day.smbclient(pair, anna, ["mkdir old", f"put {day.local_file(pair, 10240)} old/hers"])
    day.smbclient(pair, evolve(bob, share="home"), [f"put {day.local_file(pair, 10240)} old"])
    assert not as_client(pair, anna, "smbcacls", "old/hers", "--set", "ACL:anna:ALLOWED/0/FULL")
    before = [as_client(pair, anna, "smbcacls", name) for name in ("/", "old", "old/hers")]
    day.take_version(pair)
    pair.at.write_text(pair.at.read_text() + QUOTAS)
    if "orchestrate move files" in typed(pair, "orchestrate up --apply-config"):
        typed(pair, "orchestrate move files")
        assert "orchestrate up" in type_here(pair, "orchestrate status").out
        typed(pair, "orchestrate up")
    assert [as_client(pair, anna, "smbcacls", name) for name in ("/", "old", "old/hers")] == before
    day.smbclient(pair, anna, ["get old/hers back", f"put {day.local_file(pair, 10240)} old/hers"])
    assert "ACCESS_DENIED" in as_client(pair, bob, "smbclient", "-c", "get old/hers back")
    uses = json.loads(type_here(pair, "orchestrate room --json").out)["quotas"]
    assert [(one["name"], one["used_bytes"] // MIB, one["limit_bytes"] // MIB) for one in uses] == [
        ("team", 10, SHARE_MIB),
        ("bob", 10, USER_MIB),
    ]
    assert size_and_free_mib(pair, bob) == pytest.approx((SHARE_MIB, SHARE_MIB - 10), abs=1)
    assert size_and_free_mib(pair, evolve(bob, share="home")) == pytest.approx((USER_MIB, USER_MIB - 10), abs=1)


def test_files_from_before_the_quota_count_when_they_are_restored(served):
    pair, _, bob = served
    typed(pair, f"orchestrate versions restore --yes --at '{format_time(max(listed(pair)))}' team")
    assert pair.sh(serving(pair), "find /srv/files/team ! -uid 60710") == ""
    assert "ACCESS_DENIED" in as_client(pair, bob, "smbclient", "-c", "get old/hers back")
    assert used_mib(pair) == pytest.approx(10, abs=1)


def used_mib(pair):
    return json.loads(type_here(pair, "orchestrate room --json").out)["quotas"][0]["used_bytes"] / MIB


def test_what_an_administrator_and_a_restore_write_is_counted(served):
    pair, anna, _ = served
    typed(pair, f"echo {day.PASSWORD} | orchestrate user add --password-stdin boss --group admins")
    day.smbclient(pair, evolve(anna, user="boss"), [f"put {day.local_file(pair, 8192)} his"])
    assert used_mib(pair) == pytest.approx(18, abs=1)
    day.take_version(pair)
    typed(pair, "orchestrate versions restore --yes team/his --to team/again")
    assert used_mib(pair) == pytest.approx(26, abs=1)
    pair.sh(serving(pair), "rm /srv/files/team/his /srv/files/team/again")
    until(lambda: used_mib(pair) == pytest.approx(10, abs=1), "both files have left the quota", 2)


def test_a_new_file_is_its_makers_own(served):
    pair, anna, bob = served
    day.smbclient(pair, bob, ["mkdir new", f"put {day.local_file(pair, 1)} new/his"])
    assert re.search(r"OWNER:.*\\bob", as_client(pair, bob, "smbcacls", "new/his"))
    assert not as_client(pair, bob, "smbcacls", "new/his", "--set", "ACL:bob:ALLOWED/0/FULL")
    day.smbclient(pair, bob, ["get new/his back"])
    assert "ACCESS_DENIED" in as_client(pair, anna, "smbclient", "-c", "get new/his back")


def test_two_users_fill_the_share_and_are_stopped(served):
    pair, anna, bob = served
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda who: fill(pair, who), (anna, bob)))
    print(f"the share has {stored_mib(pair, 'team'):.1f} MiB of {SHARE_MIB}")
    assert stored_mib(pair, "team") == pytest.approx(SHARE_MIB, abs=TOLERANCE_MIB)
    assert "the quota of the share team is nearly used up" in " ".join(typed(pair, "orchestrate status").split())


def test_a_user_is_stopped_in_the_private_folder(served):
    pair, _, bob = served
    fill(pair, evolve(bob, share="home"))
    assert stored_mib(pair, "home/bob") == pytest.approx(USER_MIB, abs=1)


def test_the_limits_hold_after_a_power_cut(served):
    pair, anna, bob = served
    before = stored_mib(pair, "team") + stored_mib(pair, "home")
    pair.lab.power_off(node := serving(pair))
    until(lambda: "blocks available" in as_client(pair, anna, "smbclient", "-c", "ls"), "the other node serves", 2)
    until(lambda: "blocks available" in as_client(pair, bob, "smbclient", "-c", "ls"), "it has both addresses", 2)
    for who in (anna, evolve(bob, share="home")):
        assert "DISK_FULL" in as_client(pair, who, "smbclient", "-c", f"put {day.local_file(pair, 10240)} more")
    pair.lab.power_on(node)
    until(lambda: type_here(pair, "orchestrate plan").code == 0, "the node is back")
    assert stored_mib(pair, "team") + stored_mib(pair, "home") < before + TOLERANCE_MIB


def test_deleted_files_give_their_room_back_although_the_bin_has_them(served):
    pair, anna, bob = served
    day.smbclient(pair, anna, ["del anna-*", "del bob-*"])
    until(lambda: size_and_free_mib(pair, bob)[1] > 0.8 * SHARE_MIB, "the deleted files have left the quota", 2)
    day.smbclient(pair, bob, [f"put {day.local_file(pair, 1024 * SHARE_MIB // 2)} later", "del later"])
    until(lambda: size_and_free_mib(pair, bob)[1] > 0.8 * SHARE_MIB, "that file has left it, too", 2)
    assert "from the recycle bin" in typed(pair, "orchestrate versions restore team/later --yes")
    day.smbclient(pair, bob, ["get later back"])
    until(lambda: size_and_free_mib(pair, bob)[1] < SHARE_MIB / 2, "it counts again", 2)


def test_a_version_with_quotas_is_a_sound_file_system(served):
    typed(served[0], "orchestrate fsck")


def test_the_limits_end_with_their_keys(served):
    pair, _, bob = served
    pair.at.write_text(pair.at.read_text().replace(QUOTAS, ""))
    typed(pair, "orchestrate up --apply-config")
    for who in (bob, evolve(bob, share="home")):
        day.smbclient(pair, who, ["mkdir free", f"put {day.local_file(pair, SHARE_MIB << 10)} free/large"])
