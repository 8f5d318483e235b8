"""Real folders in the place of a node's mount and its versions."""

from __future__ import annotations

import random
import shutil
import time
from functools import partial
from pathlib import Path

from fixtures.clients import office_files
from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.ransomware import records
from orchestrator.subjects.ransomware.samples import read_sample
from orchestrator.subjects.ransomware.watch import ClientWatch, Reader
from orchestrator.subjects.versions import places as version_places
from states.subjects.ransomware.incident import Client

BOB = Client("bob", "10.0.0.7", "PC-BOB")


def use_records_in(folder, monkeypatch):
    for name, path in list(vars(records).items()):
        if isinstance(path, Path):
            monkeypatch.setattr(records, name, folder / "records" / path.relative_to("/"))


class Office:
    """`now`: the mount. What is done through its methods is reported to `watch`, as Samba would."""

    def __init__(self, folder, monkeypatch):
        monkeypatch.setattr(version_places, "MOUNTS_DIR", folder / "versions")
        use_records_in(folder, monkeypatch)
        self.now, self.versions, self.dice = folder / "mount", [], random.Random(1)
        self.now.mkdir()
        reader = Reader(partial(self._read, lambda: self.now), lambda path, _: self._read(lambda: self.old, path))
        self.watch, self.alarm_at = ClientWatch(BOB, reader), None

    def _read(self, top, path):
        return read_sample(top(), path.partition("/")[2])

    @property
    def old(self):
        return version_places.version_folder("files", self.versions[-1])

    def fill(self, count=120, kinds=office_files.KINDS):
        """Returns the names."""
        names = [f"part {number % 4}/file {number}{kinds[number % len(kinds)]}" for number in range(count)]
        for name in names:
            office_files.write(self.now / name, self.dice.randrange(600, 20000), self.dice)
        self.take()
        return names

    def take(self):
        self.versions.append(int(time.time()) - 100 + len(self.versions))
        shutil.copytree(self.now, self.old)

    def _report(self, action, name, target=""):
        self.watch.take(FileEvent(time.time(), action, BOB, f"files/{name}", target and f"files/{target}"))

    def write(self, name, data, mode="wb"):
        with (self.now / name).open(mode) as file:
            file.write(data)
        self._report(FileAction.WROTE, name)

    def move(self, name, target):
        (self.now / name).rename(self.now / target)
        self._report(FileAction.MOVED, name, target)

    def delete(self, name):
        (self.now / name).unlink()
        self._report(FileAction.DELETED, name)

    def noise(self, name, more=0):
        return self.dice.randbytes((self.now / name).stat().st_size + more)

    def judge(self):
        """Returns whether the watch raises its alarm, with each of its tries."""
        while self.watch.next_due is not None:
            if self.watch.judge_next(time.time()):
                return True
        return False

    def contents(self):
        files = (path for path in self.now.rglob("*") if path.is_file() and ".orchestrate" not in path.parts)
        return {str(path.relative_to(self.now)): path.read_bytes() for path in files}


def overwrite(office, name):
    office.write(name, office.noise(name), "r+b")


def overwrite_and_rename(office, name):
    overwrite(office, name)
    office.move(name, f"{name}.locked")


def rename_and_overwrite(office, name):
    office.move(name, f"{name}.id-7.[mail]")
    overwrite(office, f"{name}.id-7.[mail]")


def replace(office, name):
    office.write(f"{name}.locked", b"LOCKED!!" + office.noise(name, 200))
    office.delete(name)


def replace_by_another_suffix(office, name):
    office.write(str(Path(name).with_suffix(".crypt")), office.noise(name, 16))
    office.delete(name)


def replace_by_a_random_name(office, name):
    office.write(str(Path(name).with_name(office.dice.randbytes(8).hex())), office.noise(name, 16))
    office.delete(name)


def change_the_beginning(office, name):
    office.write(name, office.dice.randbytes(64), "r+b")


def leave_the_signature(office, name):
    office.write(name, (office.now / name).read_bytes()[:5] + office.noise(name), "r+b")
    office.move(name, f"{name}.djvu")


ATTACKS = (
    overwrite,
    overwrite_and_rename,
    rename_and_overwrite,
    replace,
    replace_by_another_suffix,
    replace_by_a_random_name,
    change_the_beginning,
    leave_the_signature,
)
