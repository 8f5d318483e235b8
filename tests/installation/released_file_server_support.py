"""What the fourth release stored of a file server with two shares, an export, users and supervisors on the nodes."""

import json
from pathlib import Path

from tests.installation.kit_support import stored_files

STORED = Path(__file__).parent / "released_file_server"
NODES = ["linux-nas01", "linux-nas02"]
NAMED = frozenset({"nodes", "resources", "sides", "volumes", "layers", "not_up", "hung", "services"})
"""Objects in JSON whose keys are names."""


def paths(value, at):
    """`nodes.NAME.state` for every value in a JSON document."""
    if not at.endswith(("[]", ".NAME")):
        yield at
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from paths(inner, f"{at}.NAME" if at.rpartition(".")[2] in NAMED else f"{at}.{key}")
    elif isinstance(value, list):
        for one in value:
            yield from paths(one, f"{at}[]")


def files_of_node(node):
    """The text of each file, by its path."""
    return {f"/{path}": data.decode() for path, data in stored_files(STORED, node).items()}


def released_output(command):
    """What the command printed with --json."""
    return json.loads((STORED / f"outputs/{command.replace(' ', '-')}.json").read_text())


def keys_that_have_gone(command, document):
    return set(paths(released_output(command), "")) - set(paths(document, ""))
