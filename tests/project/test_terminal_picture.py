"""The recorded terminal in README: it shows what a program printed, and its commands are there today."""

from __future__ import annotations

import re
from xml.etree import ElementTree as ET

import click
import pytest

from fixtures.terminal.__main__ import PICTURE
from fixtures.terminal.draw import KEY, LONGEST, PAUSE, drawn, filmed
from fixtures.terminal.record import TYPED, Run, Said
from fixtures.terminal.screen import PLAIN, Screen, Style
from orchestrator.cli import cli

SVG = "{http://www.w3.org/2000/svg}"


def text(screen: Screen) -> list[str]:
    return ["".join(char for char, _ in row) for row in screen.rows]


def test_a_line_that_is_written_again_replaces_the_old_one() -> None:
    screen = Screen(20)
    screen.write("one\r\ncopying 10 %")
    screen.write("\r\x1b[2K\x1b[1;31mdone\x1b[0m.\r\n")
    assert text(screen) == ["one", "done.", ""]
    assert [style for _, style in screen.rows[1]] == [Style("bad", bold=True)] * 4 + [PLAIN]


def test_what_is_wider_than_the_terminal_goes_on_below() -> None:
    screen = Screen(4)
    screen.write("abcdef")
    assert text(screen) == ["abcd", "ef"]


@pytest.mark.parametrize("code", ["\x1b[3A", "\x1b]8;;x", "\x07"])
def test_a_code_that_is_not_known_is_no_text(code: str) -> None:
    with pytest.raises((ValueError, KeyError)):
        Screen(20).write(f"a{code}b")


def test_a_film_has_every_line_for_its_time_and_no_long_wait() -> None:
    said = Said(5.0, "waiting"), Said(6.0, "\r\x1b[2K<b>&\r\n"), Said(6.01, "\x1b[32m━━\x1b[0m\r\n" * 3)
    run = Run("x y", said)
    film = filmed([run], 20, 3)
    began = PAUSE + 3 * KEY + LONGEST
    found = {"".join(char for char, _ in line.cells): (line.begins, line.ends) for line in film.lines}
    assert found["waiting"] == (pytest.approx(began), pytest.approx(began + LONGEST, abs=0.02))
    assert found["$ x y"][1] is None
    assert film.scrolls[-1][1] == 3, "six lines, of which the last three are seen"
    root = ET.fromstring(drawn(film, 20, 3, "title", "words"))  # noqa: S314 - it is ours
    assert "<b>&" in [one.text for one in root.iter(f"{SVG}text")]
    assert len([one for one in root.iter(f"{SVG}path") if "well" in one.get("class", "")]) == 3


def test_the_picture_in_the_readme_is_small_and_shows_commands_that_there_are() -> None:
    svg = PICTURE.read_text()
    assert len(svg) < 80_000
    root = ET.fromstring(svg)  # noqa: S314 - it is ours
    assert {one.tag.removeprefix(SVG) for one in root.iter()} <= {
        "svg",
        "title",
        "style",
        "rect",
        "circle",
        "text",
        "clipPath",
        "path",
        "g",
    }, "nothing that a forge would refuse"
    assert not re.search(r"(href|src|url\((?!#)|@import)", svg)
    words = [one.text for one in root.iter(f"{SVG}text")]
    for typed in TYPED:
        assert typed in words
        name, *rest = typed.split()[1:]
        command = cli.get_command(click.Context(cli), name)
        assert command is not None
        command.make_context(name, rest)
