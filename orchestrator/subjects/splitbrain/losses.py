"""What each choice of victim costs the users: how many files, and whose. Pure."""

from __future__ import annotations

from collections import Counter

from attrs import frozen

from orchestrator.config import Config
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.splitbrain.file_changes import FileChange, FileChangeKind, FileReport
from orchestrator.subjects.versions.paths import as_typed

MOST_NAMED_OWNERS = 4


@frozen
class Loss:
    """`owners`: how many files each one has among those that the victim has made, changed or renamed. `perhaps`: those
    that the survivor has changed last, or may have deleted. `deleted`: those that the victim has deleted, and that come back."""

    owners: Counter[str]
    perhaps: int
    deleted: int

    @property
    def words(self) -> str:
        """They follow "If NODE is the victim,"."""
        named = [f"{count} of {name}" for name, count in self.owners.most_common(MOST_NAMED_OWNERS)]
        whose = ", ".join(named + ["and others"] * (len(self.owners) > MOST_NAMED_OWNERS))
        total = self.owners.total()
        said = (
            f"{_files(total)} lose{'s' * (total == 1)} changes ({whose})" if total else "no listed file loses a change"
        )
        said += f", and {self.perhaps} more may" * bool(self.perhaps)
        return said + f". {_files(self.deleted)} that it has deleted will be back" * bool(self.deleted)


def _files(count: int) -> str:
    return f"{count:,} file{'s' * (count != 1)}"


def is_of_users(one: FileChange) -> bool:
    """Whether it lies outside the pair's own folders."""
    return one.path.partition("/")[0] not in HIDDEN_FOLDERS


def loss_of(report: FileReport, victim: str) -> Loss:
    """Folders are not counted."""
    report = report.with_victim(victim)
    files = [one for one in report.changes_to_save() if is_of_users(one) and one.file_type != "d"]
    sure = [one for one in files if one.change is FileChangeKind.BOTH or one.node == victim]
    uids = (one.on_victim.uid for one in sure if one.on_victim is not None)
    deleted = report.changes_of_kind(FileChangeKind.DELETED, victim)
    return Loss(
        Counter(report.user_names.get(uid, f"UID {uid}") for uid in uids),
        len(files) - len(sure),
        sum(is_of_users(one) and one.file_type != "d" for one in deleted),
    )


def path_for_users(config: Config, resource: str, volume: str, path: str) -> str:
    """Return a path as `versions restore` takes it, which begins with its share. `volume`: see FileChange."""
    above = [name for name in config.mounts if config.above_drbd[name].resource == resource]
    if config.has_gfs2:
        above = [name for name in above if config.lvm_device(name) == f"/dev/{volume}"]
    return (
        as_typed(config, f"{above[0]}/{path}".rstrip("/"))
        if len(above) == 1
        else "/".join(filter(None, (volume, path)))
    )
