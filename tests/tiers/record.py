"""The state file of `make test-all`: one line for each job that has ended."""

from __future__ import annotations

import hashlib
import json
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from attrs import asdict, frozen


@frozen
class Result:
    """`summary` is the last line that the job printed."""

    job: str
    passed: bool
    seconds: float
    summary: str


def fingerprint(root: Path, arguments: Sequence[str]) -> str:
    """Of every file that git does not ignore, as it is now, and of the arguments for pytest."""
    names = subprocess.run(["git", "ls-files", "-zco", "--exclude-standard"], cwd=root, capture_output=True, check=True)
    digest = hashlib.sha256(repr(tuple(arguments)).encode())
    for name in sorted(set(names.stdout.decode().split("\0"))):
        if (root / name).is_file():
            digest.update(name.encode() + hashlib.sha256((root / name).read_bytes()).digest())
    return digest.hexdigest()[:16]


@frozen
class Record:
    """A result counts only for the `tree` that it was found with, which is a `fingerprint`."""

    path: Path
    tree: str

    def results(self) -> dict[str, Result]:
        """The last result of each job."""
        return {one["result"]["job"]: Result(**one["result"]) for one in self._lines() if one["tree"] == self.tree}

    def is_of_other_trees(self) -> bool:
        """It has results, and none of them counts."""
        return bool(self._lines()) and not self.results()

    def add(self, result: Result) -> None:
        """The line starts with a line break, in case the one before was torn."""
        with self.path.open("a") as file:
            file.write("\n" + json.dumps({"tree": self.tree, "result": asdict(result)}))

    def _lines(self) -> list[Any]:
        lines = self.path.read_text().splitlines() if self.path.exists() else []
        return [json.loads(line) for line in lines if line.endswith('"}}')]
