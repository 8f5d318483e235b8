"""Files that lie in a mount point on a node's own disk, where a mount hides them."""

from __future__ import annotations

import posixpath
import shlex

from attrs import frozen

from states.model.remedy import Advice, ManualTask, ManualTaskKind

MOST_NAMES = 5
SYSTEM_FOLDERS = frozenset(
    {"/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/root", "/run", "/sbin", "/sys", "/usr", "/var"}
    | {"/etc/ssh", "/etc/systemd", "/usr/bin", "/usr/lib", "/usr/lib64", "/usr/sbin", "/usr/share", "/var/lib"}
)


def system_folder_problems(mount: str) -> list[str]:
    """The mistake in cluster.toml, if a node cannot do without what is in this folder."""
    if posixpath.normpath("/" + mount.lstrip("/")) not in SYSTEM_FOLDERS:
        return []
    return [f".mount: each node needs its own {mount}, so a folder such as /srv/files was expected"]


@frozen
class MountPointFiles:
    """What a look found in one mount point on one node."""

    mount: str  # as cluster.toml has it
    folder: str  # the same without symbolic links
    names: tuple[str, ...]  # below the folder; at most one more than MOST_NAMES
    login: str = ""  # the user that `orchestrate` logs in as, if that user's home is in the folder

    def __str__(self) -> str:
        return ", ".join(self.names[:MOST_NAMES]) + (" and more" if len(self.names) > MOST_NAMES else "")

    def advice(self, node: str, *, protected: bool = False) -> Advice:
        """How the files get onto the pair, while nothing is mounted there. `protected`: they may be immutable."""
        if self.login:
            words = (
                f"{self.folder} has the home of {self.login}, without which `orchestrate` cannot log in. In cluster.toml, "
                "write another `mount`, or a `user` whose home is elsewhere"
            )
            return Advice(first=ManualTask(ManualTaskKind.DECIDE, words, node))
        aside = f"{self.folder}.before"
        move = ("mv", "-T", self.folder, aside)
        copy = shlex.join(("cp", "-an", f"{aside}/.", self.folder))
        words = f"move them aside, and type `orchestrate up`. When {node} serves, `{copy}` there puts them on the pair"
        return Advice(
            "to move them aside",
            ("sh", "-c", f"chattr -Rf -i {shlex.quote(self.folder)}; {shlex.join(move)}") if protected else move,
            node,
            first=ManualTask(ManualTaskKind.DECIDE, words, node),
        )
