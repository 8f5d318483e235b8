"""The report for a period: one HTML file without scripts, which loads nothing else.

It is built as a tree of elements, so every name is text, whoever chose it.
"""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from xml.etree.ElementTree import Element, tostring

from orchestrator import __version__
from orchestrator.web.history_json import Document, history_to_json
from states.history.incident_words import KIND_WORDS, format_availability
from states.history.incidents import History
from states.history.periods import ServiceLevel
from states.model.size_format import format_span

FILES = Path(__file__).parent / "files"
STYLE_SHEETS = ("colours.css", "history.css", "report.css")
POLICY = "default-src 'none'; style-src 'unsafe-inline'"
TICKS = 5
TIME_ROWS = {
    ServiceLevel.SERVED: "Clients were served",
    ServiceLevel.OUTAGE: "Outages",
    ServiceLevel.PLANNED: "Stopped on purpose",
    ServiceLevel.UNKNOWN: "Not known, because a node could not be seen",
    ServiceLevel.UNWATCHED: "Not watched by a supervisor",
}
HOW_COUNTED = (
    "Availability is the served time, divided by the served time and the outages. The other rows do not count."
)


def local_time(at: float) -> dt.datetime:
    """A moment in the time zone of this machine."""
    return dt.datetime.fromtimestamp(at).astimezone()


def _tag(name: str, /, *inside: Element | str, **attributes: str) -> Element:
    """An element. `kind` stands for its class."""
    element = Element(name, {"class" if key == "kind" else key: value for key, value in attributes.items()})
    for one in inside:
        if isinstance(one, Element):
            element.append(one)
        elif len(element):
            element[-1].tail = (element[-1].tail or "") + one
        else:
            element.text = (element.text or "") + one
    return element


def render_report(cluster: str, history: History, skipped: Sequence[str] = ()) -> str:
    """The whole file. `skipped`: sources whose records could not be read."""
    told, since, until = history_to_json(history), local_time(history.since), local_time(history.until)
    period = f"{since:%Y-%m-%d %H:%M} to {until:%Y-%m-%d %H:%M %Z}"
    head = _tag(
        "head",
        _tag("meta", charset="utf-8"),
        _tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        _tag("meta", content=POLICY, **{"http-equiv": "Content-Security-Policy"}),
        _tag("title", f"{cluster}: {period}"),
        _tag("style", "".join((FILES / name).read_text("utf-8") for name in STYLE_SHEETS)),
    )
    lacking = f"The records of {', '.join(skipped)} could not be read, so incidents may be missing."
    incidents = [_incident(one, number) for number, one in enumerate(told["incidents"], 1)]
    verifies, drills, jobs = (
        [(f"{local_time(one['at']):%Y-%m-%d %H:%M}", one["summary"]) for one in told.get(key, ())]
        for key in ("verifies", "drills", "jobs")
    )
    main = _tag(
        "main",
        _tag("h1", f"Availability of {cluster}"),
        _tag("p", period, kind="period"),
        *([_tag("p", lacking, kind="lacking")] if skipped else []),
        _figures(history),
        *_time_line(told),
        _tag("h2", "Time"),
        _table((words, format_span(seconds)) for one, words in TIME_ROWS.items() if (seconds := history.seconds(one))),
        _tag("p", HOW_COUNTED, kind="note"),
        _tag("h2", "Incidents"),
        _tag("ol", *incidents, kind="incidents") if incidents else _tag("p", "No incident was recorded."),
        _tag("h2", "Verifies"),
        _table(verifies) if verifies else _tag("p", "No verify was recorded in this period."),
        *([_tag("h2", "Drills"), _table(drills)] if drills else []),
        *([_tag("h2", "Jobs"), _table(jobs)] if jobs else []),
        _tag("p", f"Made by orchestrate {__version__}.", kind="note"),
    )
    return f"<!doctype html>\n{tostring(_tag('html', head, _tag('body', main), lang='en'), 'unicode', method='html')}\n"


def _table(rows: Iterable[tuple[str, str]]) -> Element:
    return _tag("table", *(_tag("tr", _tag("th", name, scope="row"), _tag("td", value)) for name, value in rows))


def _figures(history: History) -> Element:
    part, outages = history.availability, history.outages
    longest = max((min(one.end, history.until) - max(one.start, history.since) for one in outages), default=None)
    watched = 1 - history.seconds(ServiceLevel.UNWATCHED) / (history.until - history.since)
    figures = {
        "Availability": "not known" if part is None else format_availability(part),
        "Outages": "not known" if part is None else str(len(outages)),
        "Longest outage": "-" if longest is None else format_span(longest),
        "Time watched": f"{int(watched * 1000) / 10:g} %",
    }
    return _tag(
        "dl", *(_tag("div", _tag("dt", name), _tag("dd", one)) for name, one in figures.items()), kind="figures"
    )


def _time_line(told: Document) -> Iterator[Element]:
    """As files/history.js draws it."""
    since, until = told["since"], told["until"]

    def mark(kind: str, span: Document, name: str = "i", **more: str) -> Element:
        ends = (span["start"], span["end"] or until)
        start, end = (100 * (min(max(at, since), until) - since) / (until - since) for at in ends)
        return _tag(name, kind=f"mark is-{kind}", style=f"--from:{start:.3f}%;--length:{end - start:.3f}%", **more)

    marks = [mark("unwatched", one) for one in told["unwatched"]]
    for number, one in enumerate(told["incidents"], 1):
        link = {"href": f"#incident-{number}", "title": f"{one['label']}: {one['cause']}"}
        marks.append(mark("no-spare" if one["kind"] == "outage" else one["kind"], one, "a", **link))
        marks += [mark("outage", outage, "a", **link) for outage in one["outages"] if not outage["planned"]]
    yield _tag("div", *marks, kind="time-line")
    form = "%b %-d" if until - since > 5 * 86400 else "%a %H:%M"
    ticks = (local_time(since + (until - since) * place / TICKS) for place in range(TICKS + 1))
    yield _tag("p", *(_tag("span", f"{one:{form}}") for one in ticks), kind="ticks")
    kinds = {one["kind"] for one in told["incidents"]}
    kinds |= {"no-spare"} if "outage" in kinds else set()
    shown = {one.value: words for one, words in KIND_WORDS.items() if one.value in kinds}
    shown |= {"unwatched": "Not watched"} if told["unwatched"] else {}
    yield _tag("ul", *(_tag("li", _tag("i", kind=f"is-{kind}"), one) for kind, one in shown.items()), kind="legend")


def _incident(one: Document, number: int) -> Element:
    start = local_time(one["start"])
    events = (
        _tag("li", _tag("time", _time_of_event(event["at"], start)), _tag("span", event["summary"]))
        for event in one["events"]
    )
    return _tag(
        "li",
        _tag("time", f"{start:%Y-%m-%d}", _tag("small", f"{start:%H:%M:%S}")),
        _tag(
            "div",
            _tag("h3", _tag("b", one["label"], kind=f"label is-{one['kind']}"), " ", one["cause"]),
            _tag("p", one["summary"], " It had not ended when this report was made." if one["end"] is None else ""),
            _tag("details", _tag("summary", "What happened"), _tag("ol", *events, kind="events")),
        ),
        id=f"incident-{number}",
    )


def _time_of_event(at: float, began: dt.datetime) -> str:
    moment = local_time(at)
    return f"{moment:%H:%M:%S}" if moment.date() == began.date() else f"{moment:%b %-d %H:%M:%S}"
