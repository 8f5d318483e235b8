"""Attacks are noticed and undone, and ordinary work is not noticed. The files are real, and Samba's reports are made up."""

from __future__ import annotations

import gzip
import time
from functools import partial
from unittest.mock import Mock

import pytest
from attrs import evolve

from fixtures.clients import office_files, own_programs, real_formats
from orchestrator.subjects.ransomware.compare import find_damage
from orchestrator.subjects.ransomware.undo import Undo
from orchestrator.subjects.versions.copy_back import FAILED, KEPT, Changes, CopyBack
from states.subjects.ransomware.damage import ALARM_WEIGHT
from states.subjects.ransomware.incident import RansomwareIncident, Touch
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
    return RansomwareIncident(
        "1", time.time(), began, "nas01", client, 1, (), office.watch.touches_since(0) if client else ()
    )


def undo(office, incident, held=lambda _: "", others=()):
    plan, changes = Undo("files", office.now, office.versions), Changes()
    plan.plan([incident], others)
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


@pytest.mark.parametrize("attack", [overwrite, overwrite_and_rename, replace])
def test_a_version_from_the_middle_of_an_attack_brings_no_damage_back(office, attack):
    names = office.fill()
    wanted = office.contents()
    for name in names[:20]:
        attack(office, name)
        if name == names[9]:
            office.take()
    undo(office, incident_of(office))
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
        office.write(f"{number}.pst", office.dice.randbytes(1 << 16))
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


@pytest.mark.parametrize("kind", real_formats.KINDS)
def test_saving_real_formats_again_is_no_damage_but_a_mass_change(office, kind):
    (office.now / kind).mkdir()
    for name, data in real_formats.changes(kind, 100, 0):
        (office.now / name).write_bytes(data)
    office.take()
    for name, data in real_formats.changes(kind, 100, 1):
        office.delete(name) if data is None else office.write(name, data)
    assert not office.judge()
    assert (office.watch.damaged, weight_by_comparison(office)) == ({}, 0)
    assert office.watch.take_mass_change(time.time()) is not None


@pytest.mark.long
def test_what_debians_programs_save_again_is_no_damage(office, tmp_path_factory):
    own_programs.save_edition(office.now, 100, 0)
    office.take()
    own_programs.save_edition(edited := tmp_path_factory.mktemp("edited"), 100, 1)
    for file in edited.glob("*/*"):
        office.write(str(file.relative_to(edited)), file.read_bytes())
    assert not office.judge()
    assert (office.watch.damaged, weight_by_comparison(office)) == ({}, 0)


@pytest.mark.parametrize("kind", [one for one in real_formats.FORMATS if one not in ("cad", "utf-16-le.txt")])
def test_encrypting_real_formats_is_damage(office, kind):
    """The two formats that are left out are like noise themselves."""
    (office.now / kind).mkdir()
    names = [name for name, data in real_formats.changes(kind, 40, 0) if (office.now / name).write_bytes(data)]
    office.take()
    assert attack_until_stopped(office, overwrite, names) <= 25


def empty(office, name):
    office.write(name, b"")


@pytest.mark.parametrize(("work", "is_marked"), [(delete, True), (empty, True), (add_random_files, False)])
def test_deleting_and_emptying_are_mass_changes_and_adding_is_none(office, work, is_marked):
    names = office.fill()
    assert attack_until_stopped(office, work, names[:40]) is None
    assert office.watch.take_mass_change(time.time()) is None
    assert attack_until_stopped(office, work, names[40:60]) is None
    assert (office.watch.take_mass_change(time.time()) is not None) == is_marked


def test_who_only_renames_damaged_files_has_damaged_nothing(office):
    names = office.fill()
    for name in names:
        (office.now / name).write_bytes(office.noise(name))
    assert attack_until_stopped(office, rename, names) is None


def test_damage_that_no_node_remembers_is_restored_too(office):
    names, wanted = office.fill(), office.contents()
    for name in names[-15:]:
        (office.now / name).write_bytes(office.noise(name) if name != names[-1] else b"")
    attack_until_stopped(office, overwrite, names)
    undo(office, incident_of(office))
    assert office.contents() == wanted


def test_the_files_of_another_incident_stay(office):
    names = office.fill()
    for name in names[-15:]:
        (office.now / name).write_bytes(office.noise(name))
    wanted = office.contents()
    attack_until_stopped(office, overwrite, names)
    annas = evolve(incident_of(office), touches=tuple(Touch(time.time(), f"files/{name}") for name in names[-15:]))
    undo(office, incident_of(office), others=[annas])
    assert office.contents() == wanted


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
