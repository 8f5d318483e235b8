"""The pages say what the program knows: keys, rules, commands, exit codes, and every place an error message points to.

`python -m tests.project.test_docs` writes the tables of layers and of keys again (part of `make docs`).
"""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import click
import pytest
from attrs import NOTHING, fields, frozen

from orchestrator import __version__, config
from orchestrator.cli import COMMANDS, cli
from orchestrator.config import stack_sections as stack_config
from orchestrator.config import supervise as supervise_config
from orchestrator.config.section_introspection import describe_section, section_classes_by_heading
from orchestrator.subjects.domain.section import DomainSection
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.fencing.section import FenceSection
from orchestrator.subjects.service import section as service_config
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.text.node_parts import NODE_PARTS
from orchestrator.text.write_toml import toml_value
from states.diagnosis.stuck_refusals import WAY_OUT
from states.model import distributions
from states.model.goal import RefusalKind
from states.model.profiles import MODERN, NFS, RHCS, SAMBA_LAYERS, LayerSpec
from states.planning.stack_layers import REMEDY_BY_LAYER_STATE as LAYER_WAY_OUT
from states.rules.invariants import RULES
from states.rules.stack_layers import LAYER_RULES

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
README = ROOT / "README.md"
PAGES = (README, ROOT / "CONTRIBUTING.md", *sorted(DOCS.rglob("*.md")))
SECTIONS = {
    config.ClusterSection: "[cluster]",
    config.SshSection: "[ssh]",
    config.NodeSection: "[node.NAME]",
    config.ResourceSection: "[resource.NAME]",
    config.ResyncSection: "[resource.NAME.resync]",
    config.VolumeSection: "[resource.NAME.volume.N]",
    supervise_config.SuperviseSection: "[supervise]",
    supervise_config.AlertsSection: "[supervise.alerts]",
    FenceSection: "[node.NAME.fence]",
    stack_config.CorosyncSection: "[corosync]",
    supervise_config.NamesSection: "[supervise.names]",
    supervise_config.PageSection: "[supervise.page]",
    stack_config.FilesystemSection: "[filesystem.NAME]",
    ShareSection: "[share.NAME]",
    stack_config.SambaSection: "[samba]",
    DomainSection: "[domain]",
    ExportSection: "[export.NAME]",
    stack_config.NfsSection: "[nfs]",
    service_config.ServiceSection: "[service.NAME]",
}
SOURCES = [path for room in ("states", "orchestrator", "fixtures/lab") for path in sorted((ROOT / room).rglob("*.py"))]
LIST_OF_KEYS = re.compile(r"(^<!-- keys: .*? -->\n)(.*)", re.MULTILINE | re.DOTALL)
TABLE_OF_NAMES = re.compile(r"(?<=^<!-- names -->\n).*?(?=^<!-- end -->$)", re.MULTILINE | re.DOTALL)
TABLE_OF_PARTS = re.compile(r"(?<=^<!-- parts -->\n).*?(?=^<!-- end -->$)", re.MULTILINE | re.DOTALL)
TABLE_OF_LAYERS = re.compile(r"(?<=^<!-- layers -->\n).*?(?=^<!-- end -->$)", re.MULTILINE | re.DOTALL)


def slug(heading: str) -> str:
    """The anchor a heading gets on a forge."""
    kept = re.sub(r"[^\w\- ]", "", heading.lower())
    return kept.replace(" ", "-")


def anchors(page: Path) -> set[str]:
    text = re.sub(r"^```.*?^```$", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)
    return {slug(heading) for heading in re.findall(r"^#+ (.*)$", text, re.MULTILINE)}


def section(page: str, heading: str) -> str:
    """The text below one heading."""
    found = re.search(
        rf"^(#+) {re.escape(heading)}\n(.*?)(?=^#|\Z)", (DOCS / page).read_text(), re.MULTILINE | re.DOTALL
    )
    assert found is not None, f"{page} has no heading {heading!r}"
    return found[2]


def default_words(value: object) -> str:
    """A default as the tables write it."""
    return "not set" if value is None else f"`{toml_value(value)}`"


@pytest.mark.parametrize("kind", SECTIONS, ids=lambda kind: kind.__name__)
def test_every_key_is_described_with_its_default(kind: type) -> None:
    rows = dict(
        re.findall(r"^\| `(\w+)` \| ([^|]+) \|", section("reference/configuration.md", SECTIONS[kind]), re.MULTILINE)
    )
    sections = ("resync", "fence", "alerts", "names", "page", "volume", "check", "device")  # of their own
    known = [one for one in fields(kind) if one.name not in sections]
    assert list(rows) == [one.name for one in known]
    for one in known:
        simple = one.default is None or isinstance(one.default, str | int | float)
        if simple:
            assert rows[one.name].strip() == default_words(one.default), one.name


def key_tables() -> str:
    """Every section of cluster.toml with its keys, from the docstrings of the classes."""
    lines = []
    for one in map(describe_section, section_classes_by_heading().values()):
        lines += ["", f"## {one.heading}", "", one.text, ""]
        lines += ["| key | default | unit, values | meaning |", "|---|---|---|---|"]
        for name, key in one.keys.items():
            default = "required" if key.default is NOTHING else default_words(key.default)
            lines.append(f"| `{name}` | {default} | {key.values} | {key.meaning} |")
    return "\n".join(lines) + "\n"


def test_the_list_of_keys_is_the_docstrings() -> None:
    ((_, listed),) = LIST_OF_KEYS.findall((DOCS / "reference/configuration.md").read_text())
    assert listed == key_tables(), "docs/reference/configuration.md is old: make docs"


def test_each_section_names_its_own_heading() -> None:
    for heading, kind in section_classes_by_heading().items():
        assert describe_section(kind).heading == heading.replace("volume.NAME", "volume.N")


@frozen
class HalfDescribedSection:
    """[half]: A section for a test."""

    described: int = 1
    """How many. Values: number."""
    forgotten: int = 2


def test_a_key_without_a_description_is_named() -> None:
    with pytest.raises(ValueError, match=r"HalfDescribedSection\.forgotten needs a docstring"):
        describe_section(HalfDescribedSection)


def test_the_examples_are_good_configurations(tmp_path: Path) -> None:
    for page in (README, DOCS / "reference/configuration.md"):
        for number, text in enumerate(re.findall(r"^```toml\n(.*?)^```$", page.read_text(), re.MULTILINE | re.DOTALL)):
            path = tmp_path / f"{page.stem}{number}.toml"
            path.write_text(text)
            assert config.load(path).node_names == ("linux-nas01", "linux-nas02")


def names_of_refusals() -> set[str]:
    """Every name that can stand behind `(rule ...)`."""
    literal = re.compile(r"Refused\(\s*\"([a-z-]+)\"")
    found = {name for path in SOURCES for name in literal.findall(path.read_text())}
    found |= {name for path in SOURCES for name in re.findall(r"RuleViolation\(\s*\"([a-z-]+)\"", path.read_text())}
    return (
        found
        | set(RULES)
        | {rule.name for rule in LAYER_RULES}
        | {rule for way in (WAY_OUT, LAYER_WAY_OUT) for rule, _ in way.values()}
    )


def test_every_rule_is_described() -> None:
    described = re.findall(r"^\| `([a-z-]+)` \|", (DOCS / "reference/safety.md").read_text(), re.MULTILINE)
    assert sorted(described) == sorted({*names_of_refusals(), "no-row"})


def test_every_place_a_message_points_to_is_there() -> None:
    missing = [
        (path, page, heading)
        for path in SOURCES
        for page, heading in re.findall(r"(docs/[\w/-]+\.md)(?:, `([\w ]+)`)?", path.read_text())
        if page != "docs/internals/machines.md"  # drawn by `make docs`, with a test of its own
        and not ((ROOT / page).exists() and (not heading or slug(heading) in anchors(ROOT / page)))
    ]
    assert missing == []


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_link_leads_somewhere(page: Path) -> None:
    for target in re.findall(r"\]\(([^)\s]+)\)", page.read_text()):
        file, _, anchor = target.partition("#")
        if file.startswith(("http:", "https:")):
            continue
        there = (page.parent / file).resolve() if file else page
        if there.name == "machines.md":
            continue
        assert there.exists(), target
        assert not anchor or anchor in anchors(there), target


def test_the_index_lists_every_page() -> None:
    listed = set(re.findall(r"\]\(([\w/-]+\.md)", (DOCS / "index.md").read_text()))
    assert {page.relative_to(DOCS).as_posix() for page in PAGES if DOCS in page.parents} - listed == {"index.md"}


def test_only_a_release_has_the_number_of_one() -> None:
    newest = re.findall(r"^## (.*)$", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[0]
    assert newest == ("Unreleased" if __version__.endswith(".dev0") else __version__)


def test_each_code_of_a_message_has_one_row() -> None:
    first_cells = (cell for page in PAGES for cell in re.findall(r"^\| (`[^|]+) \|", page.read_text(), re.MULTILINE))
    codes = Counter(code for cell in first_cells for code in re.findall(r"`([a-z]+(?:-[a-z]+)+)`", cell))
    both_alarm_and_refusal = {"layer-failed": 2, "layer-hung": 2}
    no_messages = {"special-file": 2, "fence-peer": 2}  # a value in the JSON of two commands, and a setting of DRBD
    assert {code: rows for code, rows in codes.items() if rows > 1} == both_alarm_and_refusal | no_messages


def test_every_command_and_option_is_described() -> None:
    assert set(re.findall(r"^## ([a-z-]+)$", (DOCS / "reference/commands.md").read_text(), re.MULTILINE)) == set(
        COMMANDS
    )
    for name in COMMANDS:
        command = cli.get_command(click.Context(cli), name)
        assert command is not None
        text = (
            section("reference/commands.md", name)
            + section("reference/commands.md", "Commands")
            + (DOCS / "internals/lab.md").read_text()
        )
        for option in (one for one in command.params if isinstance(one, click.Option)):
            assert any(f"`{word}" in text or f"[{word}]" in text for word in option.opts), (name, option.opts)


def test_every_exit_code_is_described() -> None:
    codes = {"0", "1", "2", "10", "75", *(str(kind.value) for kind in RefusalKind)}
    assert codes <= set(re.findall(r"^\| (\d+) \|", section("reference/commands.md", "Exit codes"), re.MULTILINE))


PAGES_OF_LAYERS = {
    "reference/layers.md": (*MODERN, *SAMBA_LAYERS["ctdb"], NFS),
    "reference/rhcs.md": (*RHCS, *SAMBA_LAYERS["plain"]),
}


def layer_table(specs: tuple[LayerSpec, ...]) -> str:
    """Every layer above DRBD, from the data."""
    rows = ["\n| layer | needs | to start it | to stop it | time limit | |\n|---|---|---|---|---|---|\n"]
    for one in specs:
        about = [
            ("each file system", one.volume),
            ("made once", one.once),
            ("data", one.data),
            ("file", one.file),
            ("copied", one.copied),
            ("joint", one.joint),
            ("sized", one.grows),
            ("all at once", one.together),
            ("no Primary without it", one.holds_role),
        ]
        cells = [
            f"`{one.name}`",
            ", ".join(one.needs) or "-",
            one.start or "-",
            one.stop or "stays",
            f"{one.deadline:g} s",
            ", ".join(text for text, holds in about if holds),
        ]
        rows.append(f"| {' | '.join(cells)} |\n")
    return "".join(rows) + "\n"


@pytest.mark.parametrize(("page", "specs"), PAGES_OF_LAYERS.items(), ids=list(PAGES_OF_LAYERS))
def test_the_table_of_layers_is_the_data(page: str, specs: tuple[LayerSpec, ...]) -> None:
    assert TABLE_OF_LAYERS.findall((DOCS / page).read_text()) == [layer_table(specs)], (
        f"the table in docs/{page} is old: make docs"
    )


def test_the_snippets_of_the_walk_through_are_the_code() -> None:
    walk = (DOCS / "internals/extending.md").read_text()
    paths = [
        ROOT / "states/model/profiles.py",
        *(path for path in (ROOT / "orchestrator/subjects/nfs").iterdir() if path.is_file()),
    ]
    snippets = re.findall(r"^```\w+\n(.*?)^```$", walk, re.MULTILINE | re.DOTALL)
    assert len(snippets) == 4
    assert [one for one in snippets if not any(one in path.read_text() for path in paths)] == []


def names_table() -> str:
    """What each distribution calls the packages and units, as the page shows it."""
    rows = [("to install them", *distributions.INSTALL_COMMANDS)]
    rows += [(f"package with `{program}`", *names) for program, names in distributions.PACKAGES.items()]
    main = {kind: [cell.split()[0] for cell in cells] for kind, cells in distributions.UNITS.items()}
    rows += [(f"unit: {kind}", *names) for kind, names in main.items() if len(set(names)) > 1]
    rows.append(("options of the services", *distributions.DAEMON_OPTION_FOLDERS))
    head = f"\n| | {' | '.join(distributions.FAMILIES)} |\n|{'---|' * 4}\n"
    filled = ([cell or ("(the kernel)" if ".ko" in row[0] else "(none)") for cell in row] for row in rows)
    return head + "".join(f"| {' | '.join(row)} |\n" for row in filled) + "\n"


def test_the_table_of_names_is_the_data() -> None:
    assert TABLE_OF_NAMES.findall((DOCS / "reference/layers.md").read_text()) == [names_table()], (
        "the table in docs/reference/layers.md is old: make docs"
    )


def parts_table() -> str:
    """What is on a node, as the page shows it."""
    lines = ["", "| with | path, unit or account | |", "|---|---|---|"]
    for owner, parts in NODE_PARTS.items():
        for part in parts:
            place = f"{part.place}.service" if part.is_unit else part.place
            lines.append(f"| {owner if part is parts[0] else ''} | `{place}` | {part.purpose} |")
    return "\n".join((*lines, "", ""))


def test_the_table_of_what_is_on_a_node_is_the_data() -> None:
    assert TABLE_OF_PARTS.findall((DOCS / "reference/layers.md").read_text()) == [parts_table()], "it is old: make docs"


if __name__ == "__main__":
    parts = DOCS / "reference/layers.md"
    parts.write_text(TABLE_OF_PARTS.sub(parts_table(), parts.read_text()))
    for name, specs in PAGES_OF_LAYERS.items():
        page = DOCS / name
        page.write_text(TABLE_OF_LAYERS.sub(layer_table(specs).replace("\\", r"\\"), page.read_text()))
    keys = DOCS / "reference/configuration.md"
    keys.write_text(LIST_OF_KEYS.sub(lambda found: found[1] + key_tables(), keys.read_text()))
    layers = DOCS / "reference/layers.md"
    layers.write_text(TABLE_OF_NAMES.sub(names_table(), layers.read_text()))
