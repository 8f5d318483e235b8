"""Tells whether a node's shares differ from cluster.toml only by safeguards that they lack. `up` adds those unasked."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.share import HIDDEN_FOLDERS
from orchestrator.subjects.flusher.on_node.reports import MARK, UNFLUSHED
from orchestrator.text.node_parts import PLACES

MODULES = ("fileid", "full_audit", "syncops")
SAFEGUARD = re.compile(
    rf"full_audit:(prefix = {MARK}\|.*|success = .*|failure = none|syslog = no)"
    r"|strict sync = yes|sync always = yes|syncops:onmeta = no|smb encrypt = desired"
    rf"|veto files = /{re.escape('/'.join(HIDDEN_FOLDERS))}/"
    r"|socket options = .*TCP_USER_TIMEOUT=\d+"
    r"|include = \S+/(audit|flusher|ransomware)/\S+"
    rf"|include = {re.escape(PLACES['CLOSED_CONF'])}"
)
OUR_OPERATIONS = "full_audit:success = create_file renameat unlinkat"


def lacks_only_safeguards(wanted: str, found: str) -> bool:
    """Both are texts of the file with the shares."""
    wants, has = set(_settings(wanted)), set(_settings(found))
    is_kept = all(line.startswith(OUR_OPERATIONS) and f"{MARK}|" in wanted for _, line in has - wants)
    return is_kept and all(SAFEGUARD.fullmatch(line) for _, line in wants - has)


def _settings(text: str) -> Iterator[tuple[str, str]]:
    """Yield each line with its section. A list of modules lacks ours, because their options stand for them."""
    section = ""
    for line in filter(None, map(str.strip, text.split("\n"))):
        section = line if line.startswith("[") else section
        key, _, value = line.partition(" = ")
        if key == "vfs objects":
            yield section, f"{key} = {' '.join(one for one in value.replace(',', ' ').split() if one not in MODULES)}"
        else:
            yield section, line.replace(UNFLUSHED, "")
