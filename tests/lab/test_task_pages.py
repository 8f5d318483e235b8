"""The task pages show what their commands print, on a pair as `init` makes it. The tests follow each other."""

from __future__ import annotations

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import DISK, N2
from tests.lab.growing_office_support import office, typed, write_key
from tests.lab.office import until
from tests.lab.ransomware_support import HOLD, incidents, mount_as_bob, office_work
from tests.lab.task_pages import assert_shown_output, toml_of, type_here
from tests.lab.versions_support import serving

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pages")
    with office(folder, day.BOTH_SERVE) as (made, _), pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOME", str(folder))
        patch.setenv("XDG_STATE_HOME", str(folder))
        yield made


def on_client(pair, script, stdin=None):
    pair.lab.run(CLIENT, script, stdin=stdin, check=True, timeout=300)


def test_a_new_user(pair):
    assert_shown_output(pair, "users#Adding a user")
    assert mount_as_bob(pair)


def test_a_deleted_folder(pair):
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
