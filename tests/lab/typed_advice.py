"""Types an advice as it was printed."""

from __future__ import annotations

import re
import shlex

from tests.lab.cluster import Cluster


def type_advice(pair: Cluster, text: str) -> str:
    """Type the command at the end of a message. Returns the message on one line."""
    print(text)
    words = " ".join(text.split())
    if on_node := re.search(r"type on (\S+): (.*)$", words):
        assert pair.lab.run(on_node[1], "sh", stdin=on_node[2]).returncode == 0
    else:
        command = shlex.split(words.rpartition(": orchestrate ")[2])
        said = pair.run(*command, *(["--yes"] if command[0] == "wipe" else []))
        print(said.out, said.err)
        assert said.code == 0
    return words
