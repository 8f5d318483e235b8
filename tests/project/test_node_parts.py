"""The list of what is on a node is complete."""

import re

from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import PACKAGE

OUR_PATH = re.compile(r"/(?:etc|usr/local)/[\w./-]*orchestrate[\w./-]*")
OUR_UNIT = re.compile(r"\b(orchestrate-[a-z0-9-]*[a-z0-9])\.service\b")
ELSEWHERE = ("/etc/sudoers.d/", "/etc/orchestrate/cluster", "/etc/orchestrate/shared", "/etc/orchestrate/secrets")
"""The owner writes these."""


def is_listed(name):
    name = name.rstrip("./").removeprefix("/etc/systemd/system/").removesuffix(".service")
    places = [place.removeprefix("/etc/systemd/system/") for place in PLACES.values()]
    return any(f"{name}/".startswith(f"{place}/") or place.startswith((f"{name}/", f"{name}.")) for place in places)


def test_every_path_and_unit_of_ours_that_the_code_names_is_in_the_list():
    files = [path for path in PACKAGE.rglob("*") if path.suffix in (".py", ".sh", ".service")]
    texts = [text for path in files if path.name != "node_parts.py" for text in (path.name, path.read_text())]
    named = {name for text in texts for name in (*OUR_PATH.findall(text), *OUR_UNIT.findall(text))}
    assert len(named) > 15
    assert not [name for name in sorted(named) if not is_listed(name) and not name.startswith(ELSEWHERE)]
