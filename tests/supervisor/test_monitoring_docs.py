"""docs/reference/metrics.md, docs/reference/alarms.md, the alert rules and the dashboard say what the program does: promtool and the tables
judge.

`python -m tests.supervisor.test_monitoring_docs` draws the table of metrics again (part of `make docs`).
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.supervisor.listeners.alerts import AlertMessage
from orchestrator.supervisor.listeners.metrics import COUNTERS, GAUGES
from states.model.state_enums import Layer, Node, Resource
from states.watch.alert_schedule import Alert, AlertPhase
from tests.supervisor.monitoring_docs_support import ROOT, names_of_alarms
from tests.supervisor.pictures import SPLIT, START

DOCS = ROOT / "docs"
RULES = DOCS / "prometheus-rules.yaml"
TABLE = re.compile(r"(?<=^<!-- metrics -->\n).*?(?=^<!-- end -->$)", re.MULTILINE | re.DOTALL)
NAMES = {
    *GAUGES,
    *(f"orchestrate_{name}_total" for name in COUNTERS),
    "process_resident_memory_bytes",
    "process_cpu_seconds_total",
}
needs_promtool = pytest.mark.skipif(
    shutil.which("promtool") is None, reason="promtool is not here (Debian: prometheus)"
)


def promtool(*argv: str) -> None:
    done = subprocess.run(("promtool", *argv), capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr


def metric_table() -> str:
    """Every metric, from the data."""
    rows = [
        (name, ", ".join(label for label in labels if label != "cluster"), text)
        for name, (text, labels) in GAUGES.items()
    ]
    rows += [(f"orchestrate_{name}_total", "", text) for name, text in COUNTERS.items()]
    return (
        "\n| metric | labels | |\n|---|---|---|\n"
        + "".join(f"| `{name}` | {labels} | {text} |\n" for name, labels, text in rows)
        + "\n"
    )


def test_every_metric_is_described() -> None:
    assert TABLE.findall((DOCS / "reference/metrics.md").read_text()) == [metric_table()], (
        "the table in docs/reference/metrics.md is old: make docs"
    )


# -- rules and dashboard -----------------------------------------------------------------------------------------------


@needs_promtool
def test_the_alert_rules_are_good() -> None:
    promtool("check", "rules", str(RULES))


@needs_promtool
def test_each_alert_rule_fires_when_it_should_and_only_then(tmp_path: Path) -> None:
    cases = tmp_path / "cases.yaml"
    cases.write_text((Path(__file__).parent / "prometheus_rules_test.yaml").read_text().replace("@FILE@", str(RULES)))
    promtool("test", "rules", str(cases))


def test_each_alert_rule_is_tested() -> None:
    tested = set(re.findall(r"alertname: (\w+)", (Path(__file__).parent / "prometheus_rules_test.yaml").read_text()))
    assert set(re.findall(r"- alert: (\w+)", RULES.read_text())) == tested


def expressions(value: Any) -> Iterator[str]:
    """Every query of a dashboard."""
    if isinstance(value, dict):
        for key, inner in value.items():
            if key == "expr":
                yield inner
            else:
                yield from expressions(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from expressions(inner)


def dashboard() -> Any:
    return json.loads((DOCS / "grafana.json").read_text())


@needs_promtool
def test_every_query_of_the_dashboard_is_promql(tmp_path: Path) -> None:
    """promtool reads queries in rules: each becomes one."""
    queries = [one.replace("$cluster", ".*") for one in expressions(dashboard()["panels"])]
    assert len(queries) > 20
    rules = [{"record": f"query:{number}", "expr": query} for number, query in enumerate(queries)]
    path = tmp_path / "queries.yaml"
    path.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", str(path))


@pytest.mark.parametrize(
    "text", [RULES.read_text(), "\n".join(expressions(dashboard()["panels"]))], ids=["rules", "dashboard"]
)
def test_rules_and_dashboard_ask_for_what_there_is(text: str) -> None:
    asked = set(re.findall(r"\b(?:orchestrate|drbd|process)_[a-z0-9_]+\b", text))
    assert asked <= NAMES
    states = re.findall(r'orchestrate_\w+_state\{[^}]*state!?="(\w+)"', text)
    assert set(states) <= {one.value for kind in (Layer, Node, Resource) for one in kind}


def test_the_dashboards_panels_are_all_there_and_none_lies_on_another() -> None:
    panels = dashboard()["panels"]
    taken: set[tuple[int, int]] = set()
    for panel in panels:
        at = panel["gridPos"]
        cells = {(x, y) for x in range(at["x"], at["x"] + at["w"]) for y in range(at["y"], at["y"] + at["h"])}
        assert not cells & taken, panel["title"]
        assert at["x"] + at["w"] <= 24, panel["title"]
        taken |= cells
    assert len({panel["id"] for panel in panels}) == len(panels)


@needs_promtool
def test_the_examples_for_prometheus_are_good(tmp_path: Path) -> None:
    shutil.copy(RULES, tmp_path)
    found = re.findall(r"^```yaml\n(.*?)^```$", (DOCS / "reference/metrics.md").read_text(), re.MULTILINE | re.DOTALL)
    assert len(found) == 2
    for number, text in enumerate(found):
        path = tmp_path / f"{number}.yml"
        path.write_text(text)
        promtool("check", "config", str(path))


# -- alarms ------------------------------------------------------------------------------------------------------------


def test_every_alarm_is_described() -> None:
    about = "resource|layer|node|node, layer or resource|supervisor|name|channel|cluster|service|witness|address|share"
    row = rf"^\| `([a-z-]+)` \| (?:{about}) \|"
    described = re.findall(row, (DOCS / "reference/alarms.md").read_text(), re.MULTILINE)
    assert len(described) == len(set(described))
    assert names_of_alarms() == set(described)


def test_the_example_of_a_document_is_one() -> None:
    (text,) = re.findall(r"^```json\n(.*?)^```$", (DOCS / "reference/alarms.md").read_text(), re.MULTILINE | re.DOTALL)
    example, made = (
        json.loads(text),
        json.loads(AlertMessage("nas", "n", START, (Alert(SPLIT, AlertPhase.RAISED, START, START),)).json_body),
    )
    assert example.keys() == made.keys()
    assert example["alerts"][0].keys() == made["alerts"][0].keys()
    assert example["version"] == made["version"]


if __name__ == "__main__":
    page = DOCS / "reference/metrics.md"
    page.write_text(TABLE.sub(lambda _: metric_table(), page.read_text()))
