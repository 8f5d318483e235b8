"""Searches the installed documentation for what a message names: a rule, an alarm, a page, a heading. Pure.

`orchestrator/docs` is the folder `docs`: the pages are in every installation, also where nothing else can be reached.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path

from attrs import frozen

from states.model.layer_names import PLAIN_NAMES, plain_label
from states.model.profiles import PROFILES

MANUAL_FOLDER = Path(__file__).with_name("docs")
HEADING = re.compile(r"^(#+) +(.+)$")
GLOSSARY_PAGE = "words"
"""The page that says in one row each what a word or a message means."""
COMMANDS_PAGE = "commands"
DEFINING_PAGES, DEFINING_COLUMNS = (GLOSSARY_PAGE, "configuration"), ("**alarm**", "**layer**")
LINK = re.compile(r"\[((?:[^\[\]]|\[[^\[\]]*\])+)\]\(([^)]*)\)")

FILLER_WORDS = frozenset({"a", "an", "the", "is", "my", "how", "to", "do", "i"})

STATES = re.compile(r"(?<!\S)(?:cs|ro|ds|(?:peer-)?(?:role|disk)|connection|replication):([A-Za-z/]+)")
"""The states in a line of /proc/drbd or of `drbdadm status`."""


@frozen
class ManualExcerpt:
    """A page, a section or a table row of the manual. `text`: Markdown."""

    page: str
    heading: str
    text: str


def page_paths() -> dict[str, str]:
    """Every page's path below docs/ by its name, such as "reference/safety.md" for "safety"."""
    files = (*MANUAL_FOLDER.glob("*.md"), *MANUAL_FOLDER.glob("*/*.md"))
    return {file.stem: file.relative_to(MANUAL_FOLDER).as_posix() for file in files}


def read_manual_pages() -> dict[str, str]:
    """Every page's text by its name: "safety", "split-brain"."""
    return {name: (MANUAL_FOLDER / path).read_text("utf-8") for name, path in page_paths().items()}


@cache
def read_topic_aliases() -> dict[str, str]:
    """The place of each topic in topic_aliases.toml."""
    return tomllib.loads(Path(__file__).with_name("topic_aliases.toml").read_text("utf-8"))


@cache
def read_owners_words() -> dict[str, list[str]]:
    """The words of each place in owners_words.toml."""
    return tomllib.loads(Path(__file__).with_name("owners_words.toml").read_text("utf-8"))


def find_page_or_part(topic: str, known: Mapping[str, str]) -> tuple[ManualExcerpt, ...]:
    """The page with this name or path, or the section that has this short name. Empty if there is neither."""
    name = topic.lower().removeprefix("docs/").removesuffix(".md")
    name = next((page for page, path in page_paths().items() if path == f"{name}.md"), name)
    return excerpt_at(read_topic_aliases().get(name, name), known)


def excerpt_at(place: str, known: Mapping[str, str]) -> tuple[ManualExcerpt, ...]:
    """The "PAGE" or "PAGE#Heading". Empty if there is none."""
    page, _, heading = place.partition("#")
    if page not in known:
        return ()
    if not heading:
        return (ManualExcerpt(page, "", known[page]),)
    entries = _cached_page_entries(page, known[page])
    return tuple(one.found for one in entries if not one.is_row and one.found.heading == heading)


def read_attached_file(name: str) -> str | None:
    """A file for another program that comes with the pages. None if there is none of this name."""
    attached = name in ("grafana.json", "prometheus-rules.yaml")
    return (MANUAL_FOLDER / name).read_text("utf-8") if attached else None


def search_manual(topic: str, known: Mapping[str, str]) -> tuple[ManualExcerpt, ...]:
    """Search the manual for a topic. An owner's own words give the place of their task, and then the rows that define
    them. For any other topic, see `_search_pages`. If that finds nothing, an owner's words may be a part of the topic."""
    asked = _telling_words(topic)
    tasks = [(_telling_words(one), place) for place, phrases in read_owners_words().items() for one in phrases]
    if place := next((place for words, place in tasks if words == asked), ""):
        entries = [entry for name in sorted(known) for entry in _cached_page_entries(name, known[name])]
        defining = (one.found for one in _entries_with_name(" ".join(topic.split()), entries) if one.is_definition)
        return *excerpt_at(place, known), *defining
    mentioned = dict.fromkeys(place for words, place in tasks if len(words) > 1 and words <= asked)
    return _search_pages(topic, known) or tuple(one for place in mentioned for one in excerpt_at(place, known))


def _telling_words(text: str) -> frozenset[str]:
    return frozenset(text.lower().rstrip("?").split()) - FILLER_WORDS


def _search_pages(topic: str, known: Mapping[str, str]) -> tuple[ManualExcerpt, ...]:
    """What the pages say about a topic, the best first: rows of tables that begin with it, and sections of that name;
    else the rows whose quoted message it is; else the places that say it. The name of a page gives the word's
    definitions, the page, and the command of that name. The path of a page in `docs` is that page and nothing else.

    Of a line that DRBD prints about a resource, it is the row of each state."""
    topic = " ".join(topic.split()).strip("`")
    if not topic:
        return ()
    name, page = topic.lower(), find_page_or_part(topic, known)
    if page and ("/" in name or name.endswith(".md")):
        return page
    places = [place for name in sorted(known) for place in _cached_page_entries(name, known[name])]
    states = [state for several in STATES.findall(topic) for state in several.split("/")]
    if states:
        rows = [
            place
            for state in states
            for place in _entries_with_name(state, places)
            if place.is_row and place.found.page == GLOSSARY_PAGE
        ]
        return tuple(dict.fromkeys(place.found for place in rows))
    any_name = re.sub(r"^\[(\w+)\.[^.\]]+", r"[\1.NAME", topic)  # the pages write [node.NAME] for [node.nas01]
    named = _entries_with_name(topic, places) or _entries_with_name(any_name, places)
    if not page and not any(place.is_row for place in named):
        named = [*_entries_for_plain_name(topic, places), *named]
    # `Down` is a state, `down` a kind of trouble and a command
    named.sort(key=lambda place: (not place.is_row, topic not in place.names, place.found.page != GLOSSARY_PAGE))
    if page:
        command = (one.found for one in named if not one.is_row and one.found.page == COMMANDS_PAGE != name)
        return (*(one.found for one in named if one.is_definition), *page, *command)
    if named:
        return tuple(place.found for place in named)
    return _search_sentences(topic, places)


def _search_sentences(topic: str, places: list[ManualEntry]) -> tuple[ManualExcerpt, ...]:
    words = _normalize_message(topic)
    said = [place for place in places if any(_matches_message(message, words) for message in place.messages)]
    if not said and len(words) > 1:
        said = [place for place in places if f" {words} " in f" {_normalize_message(place.found.text)} "]
        said = [
            place for place in said if not any(one is not place and one.found.text in place.found.text for one in said)
        ]
    return tuple(place.found for place in dict.fromkeys((*_entries_for_layer(topic, places), *said)))


def _entries_with_name(topic: str, places: list[ManualEntry]) -> list[ManualEntry]:
    return [place for place in places if topic.lower() in (one.lower() for one in place.names)]


def _entries_for_layer(topic: str, places: list[ManualEntry]) -> list[ManualEntry]:
    """Return the rows about a layer as `status` names it. "mount opt" is the layer `mount` of the file system or
    service opt."""
    kind, *name = topic.split()
    if len(name) != 1 or kind not in {layer.name for layers in PROFILES.values() for layer in layers if layer.volume}:
        return []
    return _rows_of_layer(kind, places)


def _entries_for_plain_name(topic: str, places: list[ManualEntry]) -> list[ManualEntry]:
    """Return the rows about a layer as messages name it, such as "the mount of opt" or "the lock manager"."""
    words = topic.lower().removeprefix("the ")
    wanted = (words, words.rpartition(" of ")[0])
    kinds = (kind for kind in PLAIN_NAMES if plain_label(kind).lower() in wanted)
    return [place for kind in kinds for place in _rows_of_layer(kind, places)]


def _rows_of_layer(kind: str, places: list[ManualEntry]) -> list[ManualEntry]:
    return [
        place for place in _entries_with_name(kind, places) if place.is_row and place.found.text.startswith("**layer**")
    ]


def page_titles(known: Mapping[str, str]) -> dict[str, str]:
    """Each page's first heading."""
    return {page: text.lstrip().splitlines()[0].lstrip("# ") for page, text in sorted(known.items())}


@frozen
class ManualEntry:
    """A row of a table or a section. `names`: what it is about; a row's first cell divides them by "; ". `messages`:
    those in quotes."""

    found: ManualExcerpt
    names: tuple[str, ...]
    messages: tuple[str, ...] = ()
    is_row: bool = False

    @property
    def is_definition(self) -> bool:
        """Whether this is a row that defines a word of `status`, an alarm, a layer or a key of cluster.toml."""
        return self.is_row and (self.found.page in DEFINING_PAGES or self.found.text.startswith(DEFINING_COLUMNS))


@cache
def _cached_page_entries(page: str, text: str) -> tuple[ManualEntry, ...]:
    return tuple(_parse_page_entries(page, text))


def _parse_page_entries(page: str, text: str) -> Iterator[ManualEntry]:
    lines = text.splitlines()
    code, heading = False, ""
    for number, line in enumerate(lines):
        if line.startswith("```"):
            code = not code
        if code:
            continue
        title = HEADING.match(line)
        if title is not None:
            heading = title[2]
            yield ManualEntry(
                ManualExcerpt(page, heading, "\n".join(_section_lines(lines, number, len(title[1])))),
                (_strip_markdown(heading),),
            )
        elif _is_table_body_row(lines, number):
            first = _split_table_row(line)[0]
            names = (_strip_markdown(first), *_strip_markdown(first).split("; "), *re.findall(r"`([^`]+)`", first))
            yield ManualEntry(
                ManualExcerpt(page, heading, _row_as_labelled_cells(lines, number)),
                names,
                tuple(re.findall(r'"([^"]+)"', first)),
                is_row=True,
            )


def _strip_markdown(heading: str) -> str:
    return LINK.sub(r"\1", heading).replace("`", "")


def _normalize_message(text: str) -> str:
    """The words of a message without what differs from one machine to the next: numbers, devices, addresses, names with
    a digit."""
    bare = re.sub(r"\S*[\d/]\S*", " ", LINK.sub(r"\1", text).lower())
    return " ".join(re.findall(r"[a-z][a-z'-]*|\.\.\.", bare))


def _matches_message(message: str, words: str) -> bool:
    """Whether `words` contain the message, or are a part of it. In the message, NAME and `...` stand for any words."""
    fixed = [
        re.escape(part.strip())
        for part in _normalize_message(re.sub(r"\b(?:NAME|NODE|RES)\b", "...", message)).split("...")
    ]
    whole = r"(?: \S+)* ".join(part for part in fixed if part)
    part = " " in words and f" {words} " in f" {_normalize_message(message)} "
    return part or (whole != "" and re.search(rf"(?<!\S){whole}(?!\S)", words) is not None)


def _section_lines(lines: list[str], start: int, depth: int) -> Iterator[str]:
    """Yield the lines of a section, up to the next heading of the same or a higher level. A # in a code block is not a
    heading."""
    code = False
    yield lines[start]
    for line in lines[start + 1 :]:
        code ^= line.startswith("```")
        title = HEADING.match(line)
        if title is not None and not code and len(title[1]) <= depth:
            return
        yield line


def unfold_tables(text: str) -> str:
    """The text with each row of a table as lines of its own: a terminal is too narrow for columns, and would cut
    commands off."""
    lines = text.splitlines()
    made, code = [], False
    for number, line in enumerate(lines):
        code ^= line.startswith("```")
        if code or not line.startswith("|"):
            made.append(line)
        elif _is_table_body_row(lines, number):
            made.append(f"{_row_as_labelled_cells(lines, number)}\n\n---\n")
    return "\n".join(made)


def _is_table_body_row(lines: list[str], number: int) -> bool:
    """Whether this line is a row of a table, other than the header and the separator below it."""
    return (
        number > 0
        and lines[number].startswith("|")
        and lines[number - 1].startswith("|")
        and not set(lines[number]) <= set("|-: ")
    )


def _row_as_labelled_cells(lines: list[str], number: int) -> str:
    """Format a table row as paragraphs, each cell labelled with its column's name."""
    top = number
    while lines[top - 1].startswith("|"):
        top -= 1
    names, cells = _split_table_row(lines[top]), _split_table_row(lines[number])
    return "\n\n".join(
        f"**{name}**: {cell}" if name else cell for name, cell in zip(names, cells, strict=False) if cell
    )


def _split_table_row(line: str) -> list[str]:
    """The cells of a table's row."""
    return [cell.strip() for cell in re.split(r"(?<!\\)\|", line.strip().strip("|"))]
