"""`backups find` and `backups restore`, with the real restic and Samba. The share `described` is the folder `all`."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import sys
from types import SimpleNamespace
from unittest import mock

import pytest

from orchestrator.subjects.backup import files_command as backup_files
from orchestrator.subjects.backup import get_back
from orchestrator.subjects.backup.get_back import FileRestorePlan
from tests.backup.office_support import ODD_FILES, started_office

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
TENDER = "described/clients/Tender [final]"
FILL = r"""set -e
cd /srv/files/all && mkdir -p 'clients/Tender [final]/plans' 'clients/Tender f' && cd clients
echo offer >'Tender [final]/Offer.odt' && echo plan >'Tender [final]/plans/one' && echo other >'Tender f/other'
echo latin >"Tender [final]/$(printf 'Gr\374\337e')" && chown -R 1234:4321 . && chmod 2750 .
setfacl -m u:77:rx -m d:u:78:rwx . 'Tender [final]' && setfacl -m u:79:r 'Tender [final]/Offer.odt'
"""
IN_TENDER = "set -e; cd '/srv/files/all/clients/Tender [final]'; "


@pytest.fixture(scope="module")
def backed_up(tmp_path_factory):
    with started_office(tmp_path_factory.mktemp("get-back") / "office") as office:
        office.path.write_text(office.path.read_text() + "trial_days = 0\n")
        office.serve(office.first)
        office.first.run(FILL, check=True)
        office.first.run(ODD_FILES, "/srv/files/all", check=True)
        office.first.run("cp -a /mnt/all /root/all", check=True)
        office.type("backups now")
        yield office


@pytest.fixture
def office(backed_up):
    yield backed_up
    backed_up.first.run("rm -rf /mnt/all/* && cp -a /root/all/. /mnt/all", check=True)


def restore(office, path, *words, code=0):
    """The names by what was done to them."""
    found = json.loads(office.command("backups", "restore", path, *words, "--json", code=code)[0])
    done = {}
    for one in found["names"]:
        done.setdefault(one["action"], []).append(one["why"] or one["path"].rpartition("/")[2])
    assert {kind: count for kind, count in found["counts"].items() if count} == {k: len(v) for k, v in done.items()}
    return done


def test_a_deleted_folder_comes_back_with_its_parents_and_rights(office):
    before = [line for line in office.files() if "Tender f" not in line]
    office.first.run("rm -r /srv/files/all/clients", check=True)
    assert restore(office, r"\\NAS\described\CLIENTS\tender [final]", "--yes") == {
        "new": ["clients", "Tender [final]", "Gr\ufffd\ufffde", "Offer.odt", "plans", "one"]
    }
    assert office.files() == before
    assert not office.first.run("ls /mnt/.orchestrate | grep fetched").stdout


@pytest.mark.long
def test_a_share_with_odd_names_is_planned_and_restored(office):
    before = office.files()
    office.first.run("cd /srv/files/all && rm -r 'a [b]*'/* empty", check=True)
    assert "still exists" in office.command("backups", "restore", "described", code=2)[1]
    gone = office.files()
    assert len(restore(office, "described", "--at", "2999-01-01", "--plan", code=10)["new"]) == 9
    assert "--yes" in office.command("backups", "restore", "described", "--at", "2999-01-01", code=2)[1]
    assert office.files() == gone
    assert (
        "Restored described from the backup of"
        in office.command("backups", "restore", "described", "--at", "2999-01-01", "--yes")[0]
    )
    assert office.files() == before


@pytest.mark.long
def test_damage_that_keeps_size_and_time_is_undone_and_newer_files_stay(office):
    before = office.files()
    damage = "touch -r Offer.odt /run/time; echo OFFER >Offer.odt; touch -r /run/time Offer.odt; echo b | tee -a Gr*e"
    office.first.run(f"{IN_TENDER}{damage}; setfacl -m u:5:rx plans; touch plans/newer", check=True)
    done = restore(office, TENDER, "--at", "2999-01-01", "--yes", "--old-rights")
    assert done == {"changed": ["Gr\udcfc\udcdfe", "Offer.odt", "plans"], "kept": ["newer"]}
    assert [line for line in office.files() if "newer" not in line] == before


def test_what_was_closed_since_stays_closed(office):
    office.first.run(
        f"{IN_TENDER}echo new >Offer.odt; rm plans/one; setfacl -b Offer.odt plans; chmod go= Offer.odt plans",
        check=True,
    )
    out, err = office.command("backups", "restore", TENDER, "--at", "2999-01-01", "--yes")
    assert ("Restored" in out, "cannot be undone" in err) == (True, True)
    restore(office, TENDER, "--at", "2999-01-01", "--to", f"{TENDER} copy", "--yes")
    for folder in (".", "'../Tender [final] copy'"):
        found = office.first.run(f"{IN_TENDER}cd {folder}; cat Offer.odt plans/one; stat -c %A Offer.odt plans").stdout
        assert found.replace("S", "-").split() == ["offer", "plan", "-rw-------", "drwx------"]


@pytest.mark.long
def test_an_open_file_is_left_alone_and_its_holder_is_named(office):
    office.type("user add anna", "annas-word")
    office.first.run(f"{IN_TENDER}echo new >Offer.odt; rm plans/one; setfacl -R -m u:anna:rwx ..", check=True)
    argv = office.client("smbclient", "anna", "annas-word")
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as client:

        async def open_after_the_plan(*_):
            print('open "clients/Tender [final]/Offer.odt"', file=client.stdin, flush=True)
            office.first.run("until smbstatus -L | grep -q Offer; do sleep 0.1; done", check=True)

        with mock.patch.object(FileRestorePlan, "require_room", open_after_the_plan):
            done = restore(office, TENDER, "--at", "2999-01-01", "--yes", code=4)
        assert (done["failed"], done["new"]) == (["anna at 127.0.0.1 has it open"], ["one"])
        planned = office.command("backups", "restore", f"{TENDER}/Offer.odt", "--at", "2999-01-01", "--plan", code=4)[0]
        assert "Offer.odt: anna at 127.0.0.1 has it open" in planned
    assert office.first.run(f"{IN_TENDER}cat Offer.odt").stdout == "new\n"


@pytest.mark.long
def test_a_version_comes_first_and_later_work_is_not_overwritten(office):
    async def take_version(*_):
        assert office.first.run(f"{IN_TENDER}cat Offer.odt; echo later >plans/one").stdout == "new\n"
        return SimpleNamespace(at=0)

    office.first.run(f"{IN_TENDER}echo new >Offer.odt", check=True)
    with mock.patch.multiple(
        get_back,
        guard_settings=lambda _: SimpleNamespace(mounts=[SimpleNamespace(name="files")]),
        read_reports=mock.AsyncMock(return_value={}),
        take_version=take_version,
    ):
        done = restore(office, TENDER, "--at", "2999-01-01", "--yes", code=4)
    assert done == {"changed": ["Offer.odt"], "failed": ["it has changed since the files were compared"]}
    assert office.first.run(f"{IN_TENDER}cat Offer.odt plans/one").stdout == "offer\nlater\n"


@pytest.mark.long
def test_what_is_in_the_way_is_named_and_never_followed(office):
    office.first.run(
        f"{IN_TENDER}mv Offer.odt OFFER.odt; rm -r plans; mkdir /run/aside; ln -s /run/aside plans", check=True
    )
    failed = restore(office, TENDER, "--at", "2999-01-01", "--yes", code=4)["failed"]
    assert [why.partition(".")[0] for why in failed] == [
        "Windows takes OFFER",
        "another kind of file has this name now",
    ]
    assert "plans: this is no folder now" in office.command("backups", "restore", f"{TENDER}/plans/one", code=2)[1]
    assert "no such folder" in office.command("backups", "restore", TENDER, "--to", "described/a/b", code=2)[1]
    assert "no backup of 2001" in office.command("backups", "restore", TENDER, "--at", "2001-01-01", code=2)[1]
    assert restore(office, f"{TENDER}/gr\ufffd\ufffde", "--to", "described/CLIENTS/copy", "--yes") == {"new": ["copy"]}
    assert office.first.run("cat /mnt/all/clients/copy; ls /run/aside").stdout == "latin\n"


@pytest.mark.long
def test_a_share_of_the_whole_mount_spares_the_servers_folder_and_needs_room(office):
    text = office.path.read_text()
    office.path.write_text(f'{text}[share.top]\npath = "."\n')
    office.first.run("mount -t tmpfs -o size=18m small /srv/files", check=True)
    try:
        assert "restore-needs-room" in office.command("backups", "restore", "top", "--at", "2999-01-01", code=3)[1]
        office.first.run("mount -o remount,size=40m /srv/files", check=True)
        restore(office, "top", "--at", "2999-01-01", "--yes")
        assert office.first.run("diff -r /root/all /srv/files/all; ls -A /srv/files/.orchestrate").stdout == ""
        said = office.command("backups", "restore", "top/all/empty", "--to", "top/.Orchestrate/x", "--yes", code=2)[1]
        assert "out of the clients' files" in said
    finally:
        office.first.run("umount /srv/files", check=True)
        office.path.write_text(text)


@pytest.mark.long
def test_a_file_that_only_an_older_backup_has_is_found_by_a_part_of_its_name(office):
    before = office.files()
    office.first.run(f"{IN_TENDER}rm Offer.odt", check=True)
    office.type("backups now")
    older, newer = (one["time"] for one in office.type("backups list")["backups"])
    assert office.type("backups find [FIN")["found"] == [{"path": TENDER, "is_folder": True, "backup": newer}]
    assert office.type("backups find ffer")["found"] == [
        {"path": f"{TENDER}/Offer.odt", "is_folder": False, "backup": older}
    ]
    assert f"'{TENDER}/Offer.odt'" in office.command("backups", "restore", f"{TENDER}/offer", code=2)[1]
    assert "lacks" in office.command("backups", "restore", f"{TENDER}/Offer.odt", "--at", newer, code=2)[1]
    advised = shlex.split(office.command("backups", "find", "ffer")[0].rpartition("one: ")[2])
    office.command(*advised[advised.index("backups") :], "--yes")
    assert office.files() == before


@pytest.fixture(scope="module")
def three_days(tmp_path_factory):
    """Each backup has the note of its day. Only the second one lacks `note again`."""
    with started_office(tmp_path_factory.mktemp("find") / "office") as office:
        office.path.write_text(office.path.read_text() + "trial_days = 0\n")
        office.serve(office.first)
        for names in ("'note 1' 'note again'", "'note 2'", "'note 3' 'note again'"):
            office.first.run(f"cd /srv/files/all && rm -f note* && touch {names}", check=True)
            office.type("backups now")
        yield office


def found_notes(out):
    return re.findall(r"^\d{4}-\S+ \S+  described/note (\w+)$", out, re.MULTILINE)


def find_at_terminal(office, text, *, goes_on):
    """Returns the output, and for each question the notes that were printed before it."""
    asked = []

    def confirm(*_):
        asked.append(found_notes(sys.stdout.getvalue()))
        return goes_on

    terminal = SimpleNamespace(isatty=lambda: True)
    with (
        mock.patch.object(backup_files, "sys", SimpleNamespace(stdin=terminal, stdout=terminal, maxsize=sys.maxsize)),
        mock.patch.object(backup_files, "RECENT_BACKUPS", 2),
        mock.patch("click.confirm", confirm),
    ):
        return office.command("backups", "find", text)[0], asked


@pytest.mark.long
def test_a_terminal_gets_the_names_of_recent_backups_and_is_asked_about_older_ones(three_days):
    out, asked = find_at_terminal(three_days, "note", goes_on=True)
    assert (asked, found_notes(out), out.count("PATH")) == ([["3", "again", "2"]], ["3", "again", "2", "1"], 1)
    assert found_notes(find_at_terminal(three_days, "note", goes_on=False)[0]) == ["3", "again", "2"]
    assert "No backup that was searched" in find_at_terminal(three_days, "note 1", goes_on=False)[0]


@pytest.mark.long
def test_a_script_gets_all_backups_unless_it_names_a_time(three_days):
    with mock.patch.object(backup_files, "RECENT_BACKUPS", 1):
        assert found_notes(three_days.command("backups", "find", "note")[0]) == ["3", "again", "2", "1"]
    second = three_days.type("backups list")["backups"][1]["time"]
    assert found_notes(three_days.command("backups", "find", "note", "--since", second)[0]) == ["3", "again", "2"]


@pytest.mark.long
@pytest.mark.parametrize(("most", "has_more"), [(1, True), (3, True), (4, False)])
def test_the_search_ends_at_its_limit_and_says_whether_there_is_more(three_days, most, has_more):
    with mock.patch.object(get_back, "MOST_FOUND", most):
        answer = three_days.type("backups find note")
    assert (len(answer["found"]), answer["has_more"]) == (most, has_more)
