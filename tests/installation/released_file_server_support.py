"""What the fourth release stored of a file server with two shares, an export, users and supervisors on the nodes."""

import json
import tarfile
from pathlib import Path

from tests.project.surface import paths

STORED = Path(__file__).parent / "released_file_server"
NODES = ["linux-nas01", "linux-nas02"]


def files_of_node(node):
    """The text of each file, by its path."""
    with tarfile.open(STORED / f"nodes/{node}.tar.gz") as kept:
        return {f"/{one.name}": kept.extractfile(one).read().decode() for one in kept if one.isfile()}


def released_output(command):
    """What the command printed with --json."""
    return json.loads((STORED / f"outputs/{command.replace(' ', '-')}.json").read_text())


def keys_that_have_gone(command, document):
    return set(paths(released_output(command), "")) - set(paths(document, ""))
