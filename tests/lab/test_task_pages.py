"""The task pages show what their commands print, on a pair as `init` makes it. The tests follow each other."""

from __future__ import annotations

import re

import pytest

from fixtures.lab.containers import containers
from fixtures.lab.layout import CLIENT
from fixtures.torture.versioned_server import BACKUP, START_REPOSITORY
from tests.lab import working_day_support as day
from tests.lab.cluster import DISK, N1, N2
from tests.lab.growing_office_support import blank_disk, typed, write_key
from tests.lab.kinds import where_both_serve
from tests.lab.office import until
from tests.lab.ransomware_support import HOLD, incidents, mount_as_bob, office_work
from tests.lab.task_pages import assert_prints, assert_shown_output, shown_blocks, toml_of, type_here
from tests.lab.versions_support import serving

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(1800)]


@pytest.fixture
def pair(finished, writer):
    return finished


def on_client(pair, script, stdin=None):
    pair.lab.run(CLIENT, script, stdin=stdin, check=True, timeout=300)


def test_a_new_user(pair):
    assert_shown_output(pair, "users#Adding a user")
    assert mount_as_bob(pair)


def test_a_deleted_folder(pair):
    day.take_version(pair)  # the page shows two versions without the file
    on_client(pair, "mkdir /mnt/letters && cd /mnt/letters && seq 4000 >offer.odt && seq 9000 >invoice.odt")
    day.take_version(pair)
    on_client(pair, "seq 5000 >/mnt/letters/offer.odt")
    day.take_version(pair)
    on_client(pair, "rm -r /bob/letters")
    assert_shown_output(pair, "everyday#Who deleted or moved it?")
    assert_shown_output(pair, "versions#Restoring")
    on_client(pair, "seq 5000 | cmp - /mnt/letters/offer.odt")


def test_a_file_that_no_version_has(pair):
    on_client(pair, "seq 700 >/mnt/letters/draft.odt && sync && rm /mnt/letters/draft.odt")
    assert_shown_output(pair, "versions#The recycle bin")
    on_client(pair, "seq 700 | cmp - /mnt/letters/draft.odt")


def test_a_locked_file(pair):
    on_client(pair, "mkdir /mnt/office && seq 900 >/mnt/office/Budget.xlsx && cat >/run/hold.py", stdin=HOLD)
    on_client(pair, "mount --mkdir -t cifs -o user=bob,password=his-word,nolease,nosharesock //10.99.0.50/files /held")
    on_client(pair, "systemd-run --collect --unit hold python3 /run/hold.py /held/office/Budget.xlsx")
    until(lambda: "locked" in type_here(pair, "orchestrate clients budget --user bob").out, "his lock is listed")
    assert_shown_output(pair, "everyday#Who has this file open?")
    assert_shown_output(pair, "everyday#Freeing a locked file")
    pair.sh(CLIENT, "systemctl kill -s KILL hold; umount -l /held")


def test_what_fills_the_disk(pair):
    on_client(pair, "mkdir /mnt/photos && head -c 30M /dev/urandom >/mnt/photos/party.mov")
    day.take_version(pair)
    assert_shown_output(pair, "everyday#What fills the disk?")


def test_ransomware(pair):
    office_work(pair, serving(pair), "documents", "/srv/files/files/documents", "200")
    day.take_version(pair)
    assert mount_as_bob(pair)
    office_work(pair, CLIENT, "damage", "/bob/documents", "replace")
    until(lambda: any(one["is_locked_out"] for one in incidents(pair)), "bob is locked out")
    assert_shown_output(pair, "ransomware#What to do")
    until(lambda: mount_as_bob(pair), "bob is let in again")


def test_a_backup(pair):
    before = pair.at.read_text()
    with containers(pair.folder, ["vault"], network=pair.lab.network) as (vault,):
        vault.run(START_REPOSITORY, check=True)
        backup = BACKUP.format(repository=f"rest:http://{vault.address}:8000/nas")
        pair.at.write_text(before.replace(', "backup"]', "]") + backup)
        assert_shown_output(pair, "backup#Set it up")
        assert vault.address in (pair.folder / "sheet.toml").read_text()
        pair.at.write_text(before)
        typed(pair, "orchestrate up")


def test_a_new_disk(pair):
    on_client(pair, "seq 800 >/mnt/minutes.odt")
    typed(pair, f"orchestrate down --node {N1}")
    pair.lab.power_off(N1)
    blank_disk(pair, N1, 1)
    pair.lab.power_on(N1)
    assert_prints(pair, "orchestrate up", shown_blocks("replacing-a-disk", "text")[0].splitlines())
    pair.lab.run(N1, "seq 800 | cmp - /srv/files/files/minutes.odt", check=True)


def test_a_split_brain(pair):
    day.split(pair, lambda node: pair.lab.run(node, f"seq 3000 >/mnt/files/of-{node}.odt", check=True))
    said = assert_shown_output(pair, "split-brain#Recover")
    said = typed(pair, re.search(rf"orchestrate recover-splitbrain r0 --victim {N2} --shown \w+", said)[0])
    assert_prints(pair, re.search(r"orchestrate splitbrain put-back \S+", said)[0], [])
    for node in (N1, N2):
        on_client(pair, f"seq 3000 | cmp - /mnt/of-{node}.odt")


def test_quotas(pair):
    typed(pair, "echo any-word | orchestrate user add --password-stdin boss --group office")
    pair.at.write_text(f"{pair.at.read_text()}\n{toml_of('quotas#Setting limits')[0]}")
    typed(pair, "orchestrate up --apply-config")
    assert_shown_output(pair, "quotas#Seeing the use")


def test_one_more_disk(pair):
    write_key(pair, "disks", f'["{DISK}", "/dev/ubdc"]')
    assert_shown_output(pair, "storage#One more disk")


def test_a_failed_node(pair):
    pair.lab.power_off(N2)
    until(lambda: "Files are served by linux-nas01." in type_here(pair, "orchestrate status").out, "the take-over")
    assert_shown_output(pair, "a-node-has-failed#First steps")
