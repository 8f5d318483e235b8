"""The README's way on two blank servers: `init`, `up`, `user add`, a client that writes, a version, ransomware, and a
power cut."""

import json

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2
from tests.lab.office import Writer
from tests.lab.ransomware_support import (
    DOCUMENTS,
    add_bob,
    assert_open_file_is_named_and_not_restored,
    attack_and_restore,
    mapped_mib,
    office_work,
)
from tests.lab.tutorial_support import blank_office, steps, type_as_user, type_step, until_status_says
from tests.lab.versions_support import assert_user_gets_both_back, overwrite_and_delete_after_a_version
from tests.lab.working_day_support import assert_few_flushes, type_and_succeed

pytestmark = pytest.mark.timeout(2400)


def test_init_up_and_user_add_make_a_share_that_outlasts_a_power_cut(tmp_path, monkeypatch):
    with blank_office(tmp_path, "1G") as pair:
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
        type_step(pair, "".join(steps()[:4]), patiently=False)
        until_status_says(pair, f"{N2} serves after")
        for node in (N1, N2):
            assert "password is required" in type_as_user(pair.lab, node, "sudo -n sh -c :").err
            assert "orchestrate-node" not in pair.sh(node, "cat ~owner/.ssh/authorized_keys")
        assert "with sudo" in type_as_user(pair.lab, N1, "orchestrate status").err
        assert f"{N2} serves after" in pair.sh(N1, "orchestrate status")
        (mount,) = json.loads(type_and_succeed(pair, "orchestrate speed --json"))["mounts"]
        flush_seconds = [disk["flush_seconds"] / disk["flushes"] for disk in mount["small"]["disks"]]
        assert min(flush_seconds) > 0.0005, "the office's disks take 2 ms for each flush that follows a write"
        assert_few_flushes(pair, per_small_file=22, per_mib=12)
        add_bob(pair)
        office_work(pair, N1, "documents", DOCUMENTS, "240")
        scratch = "dd if=/dev/urandom of=/mnt/scratch bs=4M count=10 conv=fsync && truncate -s 0 /mnt/scratch"
        pair.lab.run(CLIENT, scratch, check=True)  # the recycle bin would keep a deleted file
        before = mapped_mib(pair)
        assert attack_and_restore(pair, "replace") <= 200
        assert mapped_mib(pair) < before - 20, "no version keeps the emptied file"
        assert_open_file_is_named_and_not_restored(pair)
        writer = Writer(pair, "/mnt")
        writer.start()
        version = overwrite_and_delete_after_a_version(pair)
        assert_user_gets_both_back(pair, N2, version)
        pair.lab.power_off(N1)
        until_status_says(pair, f"files runs on {N2}")
        print(f"power cut: the client waited for {writer.longest_pause():.1f} s")
        writer.assert_nothing_is_lost(N2)
        assert_user_gets_both_back(pair, N2, version)
