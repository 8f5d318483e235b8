"""Attacks are noticed and undone, and ordinary work is not noticed. The files are real, and Samba's reports are made up."""

from __future__ import annotations

import gzip
import time
from functools import partial
from unittest.mock import Mock

import pytest
from attrs import evolve

from fixtures.clients import office_files
from orchestrator.abilities.ransomware.compare import find_damage
from orchestrator.abilities.ransomware.undo import Undo
from orchestrator.abilities.versions.copy_back import FAILED, KEPT, Changes, CopyBack
from states.abilities.ransomware.damage import ALARM_WEIGHT
from states.abilities.ransomware.incident import Incident
from tests.ransomware.files_support import ATTACKS, BOB, Office, overwrite, overwrite_and_rename, replace


@pytest.fixture
def office(tmp_path, monkeypatch):
    return Office(tmp_path, monkeypatch)


def weight_by_comparison(office):
    return sum(one.weight for one in find_damage(office.old, office.now, office.versions[-1]))


def attack_until_stopped(office, attack, names):
    for count, name in enumerate(names, 1):
        attack(office, name)
        if office.judge():
            return count
    return None


def incident_of(office, client=BOB):
    began = office.versions[0] + 0.5
    return Incident("1", time.time(), began, "nas01", client, 1, (), office.watch.touches_since(0) if client else ())


def undo(office, incident, held=lambda _: ""):
    plan, changes = Undo("files", office.now, office.versions), Changes()
    plan.plan([incident])
    copier = partial(CopyBack, deletes=False, room=Mock(), on_progress=Mock(), holder_of=held, changes=changes)
    plan.carry_out(changes, copier, writes=True)
    return changes


@pytest.mark.parametrize("attack", ATTACKS)
@pytest.mark.parametrize("client", [BOB, None], ids=["reported", "compared"])
def test_an_attack_is_noticed_soon_and_only_its_files_come_back(office, attack, client):
    names = office.fill()
    (office.now / names[-1]).write_bytes(office_files.content(names[-1], 900, office.dice))
    (office.now / "part 0/new.txt").write_text("a colleague's work")
    wanted = office.contents()
    assert attack_until_stopped(office, attack, names) <= 45
    assert weight_by_comparison(office) >= ALARM_WEIGHT
    undo(office, incident_of(office, client))
    assert office.contents() == wanted


def test_files_of_no_known_format_count_if_they_are_renamed(office):
    assert attack_until_stopped(office, overwrite_and_rename, office.fill(kinds=[".bin"])) <= 25


def test_a_few_large_files_are_enough(office):
    for number in range(6):
        with (office.now / f"{number}.pst").open("wb") as file:
            file.write(b"!BDN and so on")
            file.truncate(64 << 20)
    office.versions.append(1)
    office.old.parent.mkdir(parents=True)
    office.now.rename(office.old)
    office.now.mkdir()
    for number in range(5):
        office.write(f"{number}.pst", office.dice.randbytes(4096))
    assert office.judge()


def save_as_office_programs_do(office, name):
    office.write(f"{name}.tmp", office_files.content(name, 5000, office.dice))
    office.move(name, f"{name}.bak")
    office.move(f"{name}.tmp", name)
    office.delete(f"{name}.bak")


def mirror(office, name):
    office.write(name, bytes(9000))  # a copy begins by setting the size
    assert not office.judge()
    office.write(name, office_files.content(name, office.dice.randrange(600, 20000), office.dice))


def compress(office, name):
    office.write(f"{name}.gz", gzip.compress((office.now / name).read_bytes()))
    office.delete(name)


def delete_and_copy_in_again(office, name):
    size = (office.now / name).stat().st_size
    office.delete(name)
    office.write(name, office_files.content(name, size, office.dice))


def rename(office, name):
    office.move(name, f"{name}.old")


def delete(office, name):
    office.delete(name)


def add_random_files(office, name):
    office.write(f"{name}.sig", office.noise(name))


@pytest.mark.parametrize(
    "work", [save_as_office_programs_do, mirror, compress, delete_and_copy_in_again, rename, delete, add_random_files]
)
def test_ordinary_work_is_no_damage(office, work):
    assert attack_until_stopped(office, work, office.fill(kinds=[*office_files.KINDS, ".bin"])) is None
    assert (office.watch.damaged, weight_by_comparison(office)) == ({}, 0)


def test_encrypted_backups_of_macs_are_not_judged(office):
    (office.now / "Mac.sparsebundle").mkdir()
    names = [f"Mac.sparsebundle/{number}" for number in range(50)]
    for name in names:
        (office.now / name).write_text("x" * 600)
    office.take()
    assert (attack_until_stopped(office, overwrite, names), weight_by_comparison(office)) == (None, 0)


def test_each_file_comes_from_its_last_good_version(office):
    names = office.fill()
    (office.now / names[0]).write_bytes(office_files.content(names[0], 700, office.dice))
    (office.now / "part 0/younger.txt").write_text("words " * 50)
    office.take()
    wanted = office.contents()
    for name in (*names[:30], "part 0/younger.txt"):
        overwrite(office, name)
    undo(office, incident_of(office, None))
    assert office.contents() == wanted


def test_what_no_version_has_stays_and_is_named(office):
    names = office.fill()
    (office.now / "part 0/today.txt").write_text("words " * 50)
    for name in ("part 0/today.txt", *names[:3]):
        replace(office, name)
    office.write("part 0/README.txt", b"pay")
    office.write(f"{names[3]}.locked", office.dice.randbytes(100))  # it was stopped here
    kept = {path: why for kind, path, why in undo(office, incident_of(office)).listed if kind == KEPT}
    assert list(kept) == ["part 0/README.txt", "part 0/today.txt.locked"]
    assert office.contents().keys() == {*names, *kept}


def test_a_file_that_a_colleague_has_saved_again_stays(office):
    names = office.fill()
    attack_until_stopped(office, overwrite, names)
    (office.now / names[0]).write_bytes(saved := office_files.content(names[0], 700, office.dice))
    undo(office, incident_of(office))
    assert (office.now / names[0]).read_bytes() == saved


def test_a_restore_that_was_cut_short_or_met_an_open_file_is_finished_by_the_next(office):
    names, wanted = office.fill(), office.contents()
    attack_until_stopped(office, overwrite, names)
    incident = evolve(incident_of(office), client=None)
    assert undo(office, incident, lambda path: "anna" * (path == names[1])).counts[FAILED] == 1
    (office.now / names[0]).write_bytes(wanted[names[0]][:550])  # its beginning was written, and the rest was not
    assert FAILED not in undo(office, incident).counts
    assert office.contents() == wanted
