"""Reads what `look.sh` prints. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.text.output_sections import OutputSections
from states.subjects.comparison.facts import Account, NodeSetup, Place, SambaLogin, Settings

OPPOSITE_OF_DEFAULT = {
    "ro": "rw",
    "sync": "async",
    "secure": "insecure",
    "wdelay": "no_wdelay",
    "hide": "nohide",
    "root_squash": "no_root_squash",
    "no_all_squash": "all_squash",
    "no_subtree_check": "subtree_check",
}
"""Of the options in exports(5)."""
FOLDER_SETTINGS = ("path", "template homedir")
"""testparm prints the quotes around them, and smbd ignores those."""


def parse_node_setup(node: str, sections: OutputSections) -> NodeSetup:
    """Parse what a node has reported of its accounts, units, shares and exports. `sections`: a whole answer."""
    samba, exports = sections.get("samba"), sections.get("exports")
    owners = re.findall(r"^([0-9]+) ([0-9]+)$", sections.get("owners") or "", re.MULTILINE)
    places = _sections_of_kind(sections, "place").items()
    unread = _sections_of_kind(sections, "unread").items()
    folders = _sections_of_kind(sections, "replicated-folders").values()
    return NodeSetup(
        node,
        _accounts(sections, "passwd"),
        _accounts(sections, "group"),
        _unit_users(sections.get("units") or ""),
        frozenset((int(uid), int(gid)) for uid, gid in owners),
        None if samba is None else parse_samba_sections(samba),
        _logins(sections),
        None if exports is None else parse_exports(exports),
        {part: Place(text.partition(" ")[2], text.startswith("replicated ")) for part, text in places},
        tuple(f"{tool}: {' '.join(said.splitlines()[-2:]) or 'no answer'}" for tool, said in unread),
        frozenset(path.rstrip("/") for text in folders for path in text.splitlines()),
    )


def _sections_of_kind(sections: OutputSections, kind: str) -> dict[str, str]:
    return {name.partition(" ")[2]: text for name, text in sections.found.items() if name.startswith(f"{kind} ")}


def _accounts(sections: OutputSections, database: str) -> dict[str, Account]:
    found: dict[str, Account] = {}
    looked_up = "\n".join(_sections_of_kind(sections, database).values())
    for text, is_local in ((sections.get(database) or "", True), (looked_up, False)):
        for name, number, rest in re.findall(r"^([^:#\n]+):([0-9]+):(.*)$", text, re.MULTILINE):
            if database == "group":
                found.setdefault(name, Account(int(number), None, frozenset(rest.split(",")), is_local))
            elif rest.isdecimal():
                found.setdefault(name, Account(int(number), int(rest), is_local=is_local))
    return found


def _unit_users(text: str) -> dict[str, Settings]:
    found: dict[str, Settings] = {}
    for block in text.split("\n\n"):
        said = dict(line.partition("=")[::2] for line in block.splitlines())
        if said.pop("LoadState", "") == "loaded" and (unit := said.pop("Id", "")):
            found[unit] = {key: " ".join(sorted(one.split())) for key, one in said.items() if one not in ("", "root")}
    return found


def parse_samba_sections(text: str) -> dict[str, dict[str, str]]:
    """Parse the output of `testparm -s` into sections, with names in lower case."""
    section: dict[str, str] = {}
    found = {"global": section}
    for line in text.splitlines():
        if line.startswith("["):
            section = found.setdefault(line[1:-1].lower(), {})
        elif line.startswith("\t"):
            key, _, value = line.partition("=")
            key, value = re.sub(r" *: *", " : ", key.strip().lower()), value.strip()
            section[key] = value.strip('"') if key in FOLDER_SETTINGS else value
    return found


def _logins(sections: OutputSections) -> dict[str, SambaLogin] | None:
    text = sections.get("logins")
    if text is None:
        return None
    sids = dict(re.findall(r"^Unix username: *(.*)\nUser SID: *(\S+)", sections.get("sids") or "", re.MULTILINE))
    rows = re.findall(r"^(.+):\[(.*)\]:(\w+)$", text, re.MULTILINE)
    return {name: SambaLogin(sids.get(name, ""), fingerprint, "D" in flags) for name, flags, fingerprint in rows}


def parse_exports(text: str) -> dict[str, dict[str, str]]:
    """Parse exports(5) into the options of each client of each folder. The options are normalized, so that two
    spellings of the same exports are equal."""
    found: dict[str, dict[str, str]] = {}
    for words in _words_of_exports(text):
        path = re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), words[0].encode())
        clients, common = found.setdefault(path.decode(errors="replace").rstrip("/") or "/", {}), ""
        for word in words[1:]:
            if word.startswith("-"):
                common = word[1:]
            else:
                client, _, options = word.removesuffix(")").partition("(")
                clients[client or "*"] = _without_defaults(f"{common},{options}")
        if not clients:
            clients["*"] = _without_defaults(common)
    return found


def _words_of_exports(text: str) -> Iterator[list[str]]:
    """Yield the words of each entry. A backslash continues a line, unless it ends a comment."""
    words: list[str] = []
    for word in re.findall(r'#.*|\\?\n|(?:"[^"\n]*"|(?!\\\n)[^\s"])+', f"{text}\n\n"):
        if word == "\n" and words:
            yield words
            words = []
        elif not word.startswith("#") and not word.endswith("\n"):
            words.append(word.replace('"', ""))


def _without_defaults(options: str) -> str:
    kept: set[str] = set()
    for option in filter(None, options.split(",")):
        if option in OPPOSITE_OF_DEFAULT:
            kept.discard(OPPOSITE_OF_DEFAULT[option])
        else:
            kept.add(option)
    return ",".join(sorted(kept if "rw" in kept else {"ro", *kept}))
