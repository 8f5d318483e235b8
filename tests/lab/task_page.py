"""Types the commands of a page in docs/, so that the page cannot say anything else than what works."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager

from attrs import define

from tests.lab.cluster import Cluster, Said
from tests.support.manual import manual_text


@define
class TaskPage:
    """`left`: the page's indented lines that were not used yet, in their order."""

    cluster: Cluster
    left: list[str]

    def line(self) -> str:
        """The next line, which is one for cluster.toml."""
        assert re.match(r"\[|\w+ = ", self.left[0]), self.left[0]
        return self.left.pop(0)

    def type(self, start: str, code: int = 0) -> Said:
        """Type the next line, which begins with `start`. A comment names the node that it is for."""
        command, _, node = self.left.pop(0).partition("    # on ")
        assert command.startswith(start), command
        if node:
            done = self.cluster.lab.run(node, "sh", stdin=command)
            said = Said(done.returncode, done.stdout, done.stderr)
        else:
            said = self.cluster.run(*shlex.split(command)[1:])
        print(f"\n$ {command}\n{said.out}{said.err}")
        assert said.code == code, said
        return said


@contextmanager
def following(name: str, cluster: Cluster) -> Iterator[TaskPage]:
    """A page, all of whose lines have to be used."""
    page = TaskPage(cluster, re.findall(r"^ {4,}(\S.*)$", manual_text(name), re.MULTILINE))
    yield page
    assert not page.left
