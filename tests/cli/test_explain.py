"""`orchestrate explain`: whatever a message points to is found in the pages that are installed with the program."""

from __future__ import annotations

import io
import os
import pty
import re
import subprocess
import sys
import termios
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from fixtures.situations import Situation, situations
from orchestrator.cli import COMMANDS, cli
from orchestrator.cli.explain import render_excerpts
from orchestrator.documentation_search import (
    ManualExcerpt,
    page_paths,
    page_titles,
    read_manual_pages,
    read_owners_words,
    read_topic_aliases,
    search_manual,
)
from orchestrator.drbd.connection_log import last_disconnect_reason
from orchestrator.errors import ConfigError
from orchestrator.render import make_console
from orchestrator.render.status_tables import layer_status_table, resource_status_table
from states.diagnosis.causes import Cause
from states.machines.layer_state import stack_with_services_placed
from states.model.state_enums import ConnectionState, DiskState, Layer, Node, Recovery, ReplicationState, Resource, Role
from states.rules.invariants import RULES
from tests.supervisor.monitoring_docs_support import names_of_alarms

HERE = Path(__file__).parents[2]
POINTS = sorted(
    {
        quoted or word
        for folder in ("states", "orchestrator")
        for path in (HERE / folder).rglob("*.py")
        for quoted, word in re.findall(r"orchestrate explain (?:'([^'{]+)'|([a-z-]+))", path.read_text())
    }
)


def test_the_pages_are_the_folder_docs() -> None:
    files = (HERE / "docs").rglob("*.md")
    assert sorted(read_manual_pages().items()) == sorted((path.stem, path.read_text()) for path in files)


def test_a_page_opens_by_its_path_with_or_without_its_folder() -> None:
    pages = read_manual_pages()
    for name, path in page_paths().items():
        for topic in (f"docs/{path}", path.removesuffix(".md"), f"docs/{name}.md"):
            assert search_manual(topic, pages) == (ManualExcerpt(name, "", pages[name]),)


def test_each_alias_opens_its_place() -> None:
    pages, aliases = read_manual_pages(), read_topic_aliases()
    for topic, place in aliases.items():
        assert place in [f"{one.page}#{one.heading}".rstrip("#") for one in search_manual(topic, pages)], topic


@pytest.mark.parametrize("topic", POINTS)
def test_where_a_message_points_there_is_something(topic: str) -> None:
    assert search_manual(topic, read_manual_pages())


NAMED = {
    name
    for folder in ("states", "orchestrator")
    for path in (HERE / folder).rglob("*.py")
    for name in re.findall(r'Refused\(\s*"([a-z0-9-]+)"', path.read_text())
}


def test_every_rule_is_explained() -> None:
    for rule in sorted({*RULES, *NAMED}):
        found = next(one for one in rows(rule) if one.page == "safety")
        assert f"`{rule}`" in found.text.splitlines()[0]
        assert found.text.count("**: ") >= 3


def test_every_alarm_is_explained() -> None:
    for alarm in sorted(names_of_alarms()):
        assert rows(alarm)[0].text.startswith(f"**alarm**: `{alarm}`"), alarm


# -- the words of `status`, of the kernel and of drbdadm ---------------------------------------------------------------

PRINTED = (Resource, Recovery, Layer, Node, Role, DiskState, ConnectionState, ReplicationState)
STATES = sorted({state.value for kind in PRINTED for state in kind})


def rows(topic: str) -> list[ManualExcerpt]:
    """The rows of tables that are found first, and say what to do or what it means."""
    found = [one for one in search_manual(topic, read_manual_pages()) if one.text.startswith("**")]
    assert found == list(search_manual(topic, read_manual_pages()))[: len(found)], (
        "a row is short: it comes before whole sections"
    )
    return found


def test_every_state_that_status_prints_is_explained() -> None:
    for state in STATES:
        assert any(one.page == "words" and f"`{state}`" in one.text.split("\n")[0] for one in rows(state)), state


def cells(situation: Situation) -> set[str]:
    """What stands in the tables of `status`, without names and amounts."""
    config = SimpleNamespace(
        build_goal=lambda _: situation.goal,
        cluster=SimpleNamespace(name="nas"),
        wanted_resource_state=situation.wanted,
        service={},
        filesystem={},
        above_drbd={},
        samba=SimpleNamespace(addresses=[]),
        prepare=SimpleNamespace(disks_of=lambda _: ()),
        backing_disk_of=lambda *_: "/dev/sdb",
        storage_nodes=situation.goal.resources[0].nodes,
        fencing_mode="agent",
        has_services=False,
        resource={one.name: None for one in situation.goal.resources},
    )
    out = io.StringIO()
    console = make_console(out)
    console.print(resource_status_table(config, situation.facts, roomy=True))
    if situation.goal.stack is not None:
        console.print(layer_status_table(stack_with_services_placed(situation.goal, situation.facts), situation.facts))
    in_tables = [cell for line in out.getvalue().splitlines() for cell in re.split("[│┃]", line)[1:-1]]
    words = {word for cell in in_tables for word in re.split(", |: ", cell.strip())}
    amount = re.compile(r"[\d.]+ [KMGT]iB( \((?P<about>.*)\))?|\d+ sessions")
    found = {match["about"] or "" if (match := amount.fullmatch(word)) else word for word in words}
    return found - {"", "-", "?", *config.resource, *(node.name for node in situation.facts.nodes)}


def test_every_word_in_the_tables_of_status_is_explained() -> None:
    """Whatever the situation is."""
    printed = set().union(*map(cells, situations()))
    assert {"role", "UpToDate", "SplitBrain", "lock manager", "address of opt", "too high after a crash"} <= printed
    unexplained = {
        word
        for word in printed
        if not search_manual(word, read_manual_pages())
        or not search_manual(word, read_manual_pages())[0].text.startswith("**")
    }
    assert unexplained == set()


def test_every_sentence_that_a_page_quotes_is_found() -> None:
    without_examples = [re.sub(r"(?s)```.*?```", "", text) for text in read_manual_pages().values()]
    quoted = {words for text in without_examples for words in re.findall(r'"(\w[^"\n|]* [^"\n|]+)"', text)}
    assert len(quoted) > 50
    assert {words for words in quoted if not search_manual(words, read_manual_pages())} == set()


def test_every_kind_that_status_prints_is_explained_with_what_to_type() -> None:
    for kind in (cause.value for cause in Cause):
        assert any(
            re.match(rf"\*\*kind\*\*: {kind}[;\n]", one.text) and "**what to type**: " in one.text for one in rows(kind)
        ), kind


SIMULATED = sorted(
    {
        words
        for path in (HERE / "fixtures" / "sim" / "drbd").glob("*.py")
        for words in re.findall(r'\bNo\(-?\d+[^,]*, "([^"]+)"', path.read_text())
    }
)
CAPTURES = sorted((HERE / "fixtures" / "captures").glob("drbd-*/*.txt"))
CASES = [
    # as people have it: with numbers, devices and names of their own
    ("[ 4711.123456] block drbd7: Split-Brain detected but unresolved, dropping connection!", "recover-splitbrain"),
    ("Dec 22 03:12:07 alpha kernel: drbd data beta: Authentication of peer failed, trying again.", "shared-secret"),
    (
        "2: State change failed: (-2) Need access to UpToDate data Command 'drbdsetup-84 primary 2' ended with 17",
        "good data",
    ),
    ("State change failed: (-1) Multiple primaries not allowed by config", "allows one"),
    ("drbd mail/0 drbd3 beta: The peer's disk size is too small! (2097152 < 4194304 sectors)", "smaller"),
    ("'mail' not defined in your config (for this host).", "on NODE"),
    ('Different after-sb-1pri settings. me="disconnect" peer="discard-secondary"', "Correct cluster.toml"),
    ("drbd data: Considerable difference in lower level device sizes: 1048576s vs. 8388608s", "smaller"),
    ("/dev/drbd12: Failure: (119) No valid meta-data signature found.", "create-md"),
    ("mount: /srv: mount(2) system call failed: Wrong medium type.", "on a Secondary"),
    ("no resources defined!", "/etc/drbd.d"),
    ("linux-nas01 cannot be reached: unreachable: linux-nas01 (root@192.0.2.11:22): Connection refused", "Start sshd"),
    (
        "nas2 cannot be reached: authentication: nas2 (root@192.0.2.12:22) refused our key: Permission denied",
        "Log in by hand",
    ),
    ("nas2 cannot be reached: unreachable: nas2 (root@192.0.2.12:22): no answer in time", "no power"),
    ("root@nas2: Permission denied (publickey).", "Log in by hand"),
    ("Host key verification failed.", "compare the key"),
    ("WFBitMapT", "about to start"),
    ("quorum", "Too few nodes"),
]


def explained(message: str) -> str:
    """The row for a message. Raises AssertionError where it is none, or not the first."""
    found = rows(message)
    assert found, f"no page says what {message!r} means"
    assert found[0].page == "words"
    return found[0].text


def test_every_message_of_drbd_that_the_program_knows_is_explained() -> None:
    """Those that the probes read in the kernel's log, as captured from real kernels, and those of the simulated
    drbdadm."""
    assert len(SIMULATED) > 20
    seen = {
        found.text
        for log in CAPTURES
        for line in log.read_text(errors="replace").splitlines()
        if (found := last_disconnect_reason(line))
    }
    assert len(seen) > 5
    for message in (*SIMULATED, *sorted(seen)):
        assert "**what to type**" in explained(message), message


@pytest.mark.parametrize(("message", "says"), CASES)
def test_a_message_is_found_whatever_numbers_and_names_it_has(message: str, says: str) -> None:
    assert says in explained(message)


@pytest.mark.parametrize(
    ("line", "states"),
    [
        (
            " 0: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C r-----",
            ["WFConnection", "Primary", "UpToDate", "DUnknown"],
        ),
        ("nas2 connection:StandAlone", ["StandAlone"]),
        ("r0 role:Secondary disk:Diskless", ["Secondary", "Diskless"]),
    ],
)
def test_each_state_in_a_line_of_drbd_is_explained(line: str, states: list[str]) -> None:
    found = rows(line)
    assert len(found) == len(search_manual(line, read_manual_pages()))
    assert [state for state in states if not any(f"`{state}`" in one.text.split("\n")[0] for one in found)] == []


def test_any_sentence_of_a_page_leads_to_its_section() -> None:
    found = search_manual("The recovery stops the victim first", read_manual_pages())
    assert (found[0].page, found[0].heading) == ("split-brain", "Which files")


def test_the_first_screen_has_every_command_whole() -> None:
    """Columns were too narrow: `orchestrate recover-split...`"""
    for cause in Cause:
        found = search_manual(cause.value, read_manual_pages())
        lines = render_excerpts(found, 80)[:23]
        assert max(map(len, map(plain, lines))) <= 80
        shown = " ".join(plain("\n".join(lines)).split())
        row = next(line for line in found[0].text.splitlines() if line.startswith("**what to type**"))
        for command in re.findall(r"`([^`]+)`", row):
            assert command in shown, cause


def on_a_terminal(lines: int, *words: str, **variables: str) -> str:
    """What `explain` prints on a terminal of 80 columns."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (lines, 80))
    unset = ("NO_COLOR", "PAGER", "LESS", "COLUMNS", "LINES")
    environment = {
        **{name: value for name, value in os.environ.items() if name not in unset},
        "TERM": "xterm",
        **variables,
    }
    command = [sys.executable, "-m", "orchestrator", "explain", *words]
    process = subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, env=environment)
    os.close(theirs)
    said = b""
    with suppress(OSError):  # the other end is closed
        while more := os.read(ours, 65536):
            said += more
    os.close(ours)
    assert process.wait() == 0
    return said.decode()


def test_what_is_longer_than_the_terminal_goes_to_the_pager(tmp_path: Path) -> None:
    pager = tmp_path / "pager"
    pager.write_text('#!/bin/sh\necho "paged $(wc -l)"\n')
    pager.chmod(0o755)
    long = on_a_terminal(24, "docs/split-brain.md", PAGER=str(pager))
    assert int(re.fullmatch(r"paged (\d+)\r\n", long)[1]) > 100
    short = on_a_terminal(24, "WFBitMapT", PAGER=str(pager))
    assert "paged" not in short
    assert "\x1b[" in short
    assert "\x1b" not in on_a_terminal(24, "WFBitMapT", PAGER=str(pager), NO_COLOR="1")


def test_a_script_gets_no_pager_and_no_colour() -> None:
    command = [sys.executable, "-m", "orchestrator", "explain", "docs/split-brain.md"]
    done = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "PAGER": "false"}, check=True)
    assert "## Recover" in done.stdout
    assert "\x1b" not in done.stdout


def plain(text: str) -> str:
    return re.sub(r"\x1b\]8;.*?\x1b\\\\|\x1b\[[0-9;]*m", "", text)


PAGE = """# A page
## First
text
```
# is no heading
```
### Below it
more
## Second
| word | what |
|---|---|
| `a`, `b` | one \\| other |
"""


@pytest.mark.parametrize(
    ("topic", "text"),
    [
        ("first", "## First\ntext\n```\n# is no heading\n```\n### Below it\nmore"),
        ("is no heading", "## First\ntext\n```\n# is no heading\n```\n### Below it\nmore"),
        ("below IT", "### Below it\nmore"),
        ("b", "**word**: `a`, `b`\n\n**what**: one \\| other"),
        ("`A`", "**word**: `a`, `b`\n\n**what**: one \\| other"),
    ],
)
def test_a_section_and_a_row(topic: str, text: str) -> None:
    assert [found.text for found in search_manual(topic, {"page": PAGE})] == [text]


@pytest.mark.parametrize("topic", ["", "r0", "drbd0", "10.98.0.11", "/dev/vg0/r0"])
def test_a_name_of_the_users_own_is_not_explained(topic: str) -> None:
    """Nothing is left of it without its digits, and the rows whose messages have only such words are not about it."""
    assert search_manual(topic, read_manual_pages()) == ()


def test_what_nobody_wrote_about() -> None:
    assert search_manual("not a word of it", {"page": PAGE}) == ()
    result = CliRunner().invoke(cli, ["explain", "no-createmd"])
    assert isinstance(result.exception, ConfigError)
    assert "Did you mean 'no-create-md'?" in str(result.exception)


def test_without_a_topic_the_pages_are_listed() -> None:
    result = CliRunner().invoke(cli, ["explain"], standalone_mode=False)
    assert result.return_value == 0
    assert result.output.count("\n") == len(page_titles(read_manual_pages())) == len(read_manual_pages())
    assert "explain" in COMMANDS


@pytest.mark.parametrize(("place", "words"), read_owners_words().items())
def test_the_words_of_an_owner_open_their_place(place, words):
    firsts = (search_manual(word.upper(), read_manual_pages())[0] for word in words)
    assert {f"{one.page}#{one.heading}".rstrip("#") for one in firsts} == {place}


@pytest.mark.parametrize(
    ("question", "page"),
    [
        ("How do I replace a disk?", "replacing-a-disk"),
        ("the disk is full", "everyday"),
        ("anna forgot her password", "users"),
    ],
)
def test_so_does_a_sentence_with_those_words(question, page):
    assert search_manual(question, read_manual_pages())[0].page == page


def test_the_name_of_a_page_gives_it_once_and_nothing_of_the_internals():
    pages = read_manual_pages()
    for name, text in pages.items():
        found = search_manual(name, pages)
        assert [one.text.strip() for one in found].count(text.strip()) == 1, name
        assert not {one.page for one in found} & ({"architecture", "how-it-is-proven", "machines"} - {name}), name
    assert [one.page for one in search_manual("versions", pages)] == ["versions", "commands"]
