"""cluster.toml as people type and save it: any text gives a Config or names a line, in any encoding."""

from __future__ import annotations

import re
import time
from itertools import product
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from orchestrator.config import load
from orchestrator.config.decode_and_normalize import MOST_BYTES
from orchestrator.config.errors import ConfigMistakesError
from orchestrator.config.load import parse_config_leniently
from orchestrator.config.toml_syntax_errors import read_toml_leniently
from orchestrator.errors import ConfigError
from orchestrator.render.config_summary import config_summary_lines
from tests.support.stack_cluster import CTDB, FENCED, OLD_STACK, PLAIN, VOTED

ROOT = Path(__file__).parents[2]
PAGES = (ROOT / "README.md", ROOT / "docs/reference/configuration.md")
SAMPLES = [
    text for page in PAGES for text in re.findall(r"^```toml\n(.*?)^```$", page.read_text(), re.MULTILINE | re.DOTALL)
]
SAMPLES += [
    (ROOT / "fixtures/seed/cluster.toml").read_text(),
    (ROOT / "tests/splitbrain/released/cluster.toml").read_text(),
    CTDB,
    FENCED,
    OLD_STACK,
    PLAIN,
    VOTED,
]
SAMPLES = [f"# Büro\n{text}" for text in SAMPLES]
SECRETS = [re.sub(r'(password|shared_secret) = "[^"]*"', r'\1 = "TopSecret4711"', text) for text in SAMPLES]
SAVED = {
    "utf-8": lambda text: text.encode(),
    "utf-8 with a mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "no-break spaces": lambda text: re.sub(r"(?<=\w) = (?=[\"\[{])", "\u00a0=\u00a0", text).encode(),
    "typographic quotes": lambda text: re.sub(
        r'(?<= = )"([^"\n]*)"$', "\u201c\\1\u201d", text, flags=re.MULTILINE
    ).encode(),
}


@pytest.mark.parametrize("saved", SAVED)
def test_the_encoding_makes_no_difference(tmp_path: Path, saved: str) -> None:
    path = tmp_path / "cluster.toml"
    for text in SAMPLES:
        path.write_text(text)
        wanted = load(path)
        path.write_bytes(SAVED[saved](text))
        assert path.read_bytes() != text.encode() or saved == "utf-8" or saved.startswith(("no-break", "typographic"))
        assert load(path) == wanted


@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
def test_another_encoding_is_named_as_the_cause(tmp_path: Path, encoding: str) -> None:
    (path := tmp_path / "cluster.toml").write_text(f"# Büro\n{SAMPLES[0]}", encoding)
    with pytest.raises(ConfigError, match="is not saved as UTF-8, as its line 1 shows"):
        load(path)


PIECES = st.sampled_from(
    [
        *"[]{}=.,#\"'\\:@\n\t -",
        '"""',
        "'''",
        "[[",
        "]]",
        "\u00a0",
        "\u201c",
        "\u201d",
        "\0",
        "\x1b[31m",
        "yes",
        "0x1",
        "nan",
        "-1",
        "1979-05-27",
        "node",
        "resource",
        "[node]",
        "[volume]",
        "address",
        "disks = {",
        "\nport = ",
        "volume.x.minor = 1\n",
    ]
)


@st.composite
def edited(draw: st.DrawFn) -> str:
    """A sample after some edits, good and bad ones."""
    text = draw(st.sampled_from(SECRETS))
    for _ in range(draw(st.integers(1, 4))):
        at, gone = draw(st.integers(0, len(text))), draw(st.sampled_from([0, 0, 1, 1, 5, 40]))
        text = text[:at] + draw(PIECES) + text[at + gone :]
    return text


def says_where(path: Path) -> str:
    """Load a file. The message, if it is refused; "" if it is good."""
    began = time.process_time()
    try:
        found = parse_config_leniently(path)
    except ConfigError as error:
        return re.search(r"is not saved as UTF-8, as its line \d+ shows", str(error))[0]
    assert time.process_time() - began < 5
    assert all(config_summary_lines(found.config))
    if not found.mistakes:
        load(path)
        return ""
    lines = path.read_bytes().count(b"\n") + path.read_bytes().count(b"\r") + 1
    assert [one for one in found.mistakes if not 1 <= one.line <= lines] == []
    with pytest.raises(ConfigMistakesError, match=r"\bline [1-9][0-9]*\b") as caught:
        load(path)
    return str(caught.value)


CHECKED = settings(
    derandomize=True, max_examples=150, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture]
)


@CHECKED
@given(edited())
def test_an_edited_file_is_read_or_says_where_it_is_wrong(tmp_path: Path, text: str) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(text, newline="")
    assert "4711" not in says_where(path)


@CHECKED
@given(st.one_of(st.binary(), st.text().map(str.encode)))
def test_any_bytes_are_read_or_say_where_they_are_wrong(tmp_path: Path, data: bytes) -> None:
    path = tmp_path / "cluster.toml"
    path.write_bytes(data)
    assert says_where(path)


@pytest.mark.parametrize("start", ["", "name", "name ", "name = ", "name: ", "my name = "])
def test_a_line_that_ends_in_punctuation_is_read_or_says_where_it_is_wrong(tmp_path: Path, start: str) -> None:
    path = tmp_path / "cluster.toml"
    for signs in product(",;:=.\"'[]{}\\/-#", ("", ";")):
        path.write_text(f"[cluster]\n{start}{''.join(signs)}\n")
        assert says_where(path)


GOOD = SAMPLES[1]
MEANT = [
    # as the manual has it              as people type it                                         what must be the same
    ('address = "192.0.2.1', 'address = "admin@192.0.2.1', '[ssh]\nuser = "admin"'),
    ('address = "192.0.2.11"', 'address = "192.0.2.11:2222"', 'address = "192.0.2.11"\nport = 2222'),
    (
        'disk = "/dev/vg0/r0"',
        'disk = "/dev/vg0/r0"\nport = "7790"\nmanage_firewall = "No"',
        'disk = "/dev/vg0/r0"\nport = 7790\nmanage_firewall = false',
    ),
    ('["linux-nas01"]', '"LINUX-nas01"', '["linux-nas01"]'),
    ('lanplus = "1"}', "lanplus = 1,\n  # the BMC\n}", 'lanplus = "1"}'),
]


@pytest.mark.parametrize(("old", "typed", "meant"), MEANT, ids=[row[1].split("\n")[0] for row in MEANT])
def test_what_can_mean_only_one_thing_is_read(tmp_path: Path, old: str, typed: str, meant: str) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(GOOD.replace("[ssh]" if meant.startswith("[ssh]") else old, meant))
    wanted = load(path)
    path.write_text(GOOD.replace(old, typed))
    assert load(path) == wanted


WRONG = [
    ("[resource.r0]", "[resourse.r0]", ["line {}: resourse: unknown section. Did you mean [resource.r0]?"]),
    (
        "[node.linux-nas01] ",
        "[nodes.linux-nas01] ",
        ["line {}: nodes: unknown section. Did you mean [node.linux-nas01]?"],
    ),
    ("[node.linux-nas01] ", "[node] ", ["line {}: node: [node.linux-nas01] was expected, found [node]"]),
    ("[node.linux-nas01] ", "[[node]] ", ["line {}: node: [node.linux-nas01] was expected, found [[node]]"]),
    (
        'address = "192.0.2.11"',
        'adress = "192.0.2.11"',
        ["line {}: node.linux-nas01.adress: unknown key. Did you mean `address`?"],
    ),
    ('disk = "/dev', 'user = "x"\ndisk = "/dev', ["line {}: resource.r0.user: unknown key. It belongs to [ssh]"]),
    (
        'address = "192.0.2.11"',
        "address = 192.0.2.11",
        ["line {}, column 16: text needs quotes", 'Write: address = "192.0.2.11"'],
    ),
    ('"/dev/vg0/r0"', r'"\dev\r0"', ["line {}, column 9: a \\ between", r"Write: disk = '\dev\r0'"]),
    ('write = ["@team"]', 'path = "a"\npath = "b"', ["path is in line {} already", 'path = "b"']),
    ("[share.team]", "[share.Team Data]", ["line {}, column 13: a name with blanks", 'Write: [share."Team Data"]']),
    (
        "[resource.r0]",
        "[resource r0]",
        ["line {}, column 11: a dot was expected before the name", "Write: [resource.r0]"],
    ),
    ("[resource.r0]", '[resource "r0"]', ["a dot was expected before the name", "Write: [resource.r0]"]),
    ("[resource.r0]", "[resource.r0] ; data", ["a comment begins with #", "Write: [resource.r0]\n"]),
    ('"/dev/vg0/r0"', '"/dev/vg0/r0" // data', ["a comment begins with #", 'Write: disk = "/dev/vg0/r0"\n']),
    ('"/dev/vg0/r0"', "'/dev/vg0/r0' ; data", ["a comment begins with #", "Write: disk = '/dev/vg0/r0'\n"]),
    ('password = "secret"', "password = hush-hush", ["line {}, column 63: text needs quotes", "options = (hidden)"]),
]


@pytest.mark.parametrize(("old", "new", "said"), WRONG, ids=[row[1].split("\n")[0] for row in WRONG])
def test_one_mistake_is_named_once_and_with_what_was_meant(tmp_path: Path, old: str, new: str, said: list[str]) -> None:
    path = tmp_path / "cluster.toml"
    text = GOOD.replace(old, new, 1)
    path.write_text(text)
    with pytest.raises(ConfigMistakesError) as caught:
        load(path)
    assert len(caught.value.mistakes) == 1
    line = text[: text.index(new)].count("\n") + 1
    assert [one for one in said if one.format(line) not in f"{caught.value}\n"] == []
    assert "hush" not in str(caught.value)


def test_a_quote_that_is_never_closed_is_found_where_it_begins() -> None:
    found = read_toml_leniently("[resource.r0]\ndisk = '/dev/sdb\nprimaries = 1\n")
    assert found.data == {"resource": {"r0": {"disk": "/dev/sdb", "primaries": 1}}}
    assert [(one.line, one.column, one.write) for one in found.mistakes] == [(2, 8, 'disk = "/dev/sdb"')]


def test_a_section_without_its_name_gets_no_empty_one() -> None:
    assert [(one.what, one.write) for one in read_toml_leniently("[resource.]\n").mistakes] == [
        ("a name was expected behind the dot", "")
    ]


def test_all_mistakes_are_named_in_their_order(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(
        GOOD.replace("[resource.r0]", "[resourse.r0]")
        .replace('"/dev/vg0/r0"', "/dev/vg0/r0")
        .replace('"/srv/data"', '"srv/data"')
        .replace('name = "nas"', 'nam = "nas"')
    )
    with pytest.raises(ConfigMistakesError) as caught:
        load(path)
    assert [one.line for one in caught.value.mistakes] == [3, 24, 25, 29]


LONG = {
    "one key": ".".join("a" * 60000) + " = 1",
    "brackets": "x = " + "[" * 100000,
    "digits": "x = " + "1" * 100000,
    "sections": "[a\n" * 50000,
}


@pytest.mark.parametrize("text", LONG.values(), ids=LONG)
def test_a_strange_file_is_refused_soon(tmp_path: Path, text: str) -> None:
    """tomllib needs a minute for the first one."""
    path = tmp_path / "cluster.toml"
    path.write_text(text)
    assert says_where(path)


def test_a_file_that_is_too_large_is_not_read(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_bytes(b"#" * MOST_BYTES)
    assert "cluster.name: missing" in says_where(path)
    path.write_bytes(b"#" * (MOST_BYTES + 1))
    with pytest.raises(ConfigError, match="is larger than 1 MiB"):
        load(path)
