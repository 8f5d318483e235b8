"""The page in Chromium: what a person sees, hears and types."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from attrs import define, evolve

from fixtures.sim.clock import sleep
from fixtures.web.browser import Browser
from fixtures.web.serving import Show, serving
from orchestrator.config import Config
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.supervisor.listeners.recent_history import RecentHistory
from orchestrator.web import PageAccessGuard
from states.health.assessment import Assessment
from states.health.problem_kinds import DIVERGED, FENCING, NOT_SERVED
from states.history.records import Deed, DeedKind
from states.model.copy_age import ticket_words
from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import ClusterFacts, LayerFact
from states.model.fullness import Fullness
from states.model.job import Job, JobKind, JobRecord
from states.model.problem import Problem
from states.model.running_config import RecordsOnNode
from states.model.state_enums import ConnectionState, Direction, Layer
from states.subjects.versions.problems import WRITES_STOPPED
from states.watch.cluster_snapshot import StateTransition
from tests.sim.first_seconds_support import PAIRS, SAMPLE_SECONDS
from tests.states.incidents_support import ALONE, LOST, STOPPED, WELL, watch
from tests.states.take_over_readiness_support import FENCED_SERVICE, service_on_one
from tests.supervisor.pictures import AWAY, SPLIT, START, cluster, snapshot
from tests.support.stack_cluster import ONE, OTHER, away, facts_of, loaded, off, with_layer, with_side

EVIL = "<img src=x onerror=alert(1)>"


@define
class Opened:
    """A page that is open, and the cluster that it shows."""

    browser: Browser
    config: Config
    put: Show
    board: SnapshotBoard
    url: str

    def see(self, facts: ClusterFacts | None = None, **changes: Any) -> None:
        """The supervisor has a new picture."""
        found = snapshot(self.config, facts, **changes)
        MetricsListener(self.board, self.config).on_snapshot(found)
        self.put(found.cluster, self.board.shown[found.cluster])

    def until(self, text: str) -> None:
        """Until the page says so."""
        self.browser.until(f"document.getElementById('main').innerText.includes({text!r})")


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with Browser() as found:
        yield found


@pytest.fixture
def page(browser: Browser, tmp_path: Path) -> Iterator[Opened]:
    config = cluster(tmp_path)
    board = SnapshotBoard()
    MetricsListener(board, config).on_snapshot(snapshot(config))
    with serving({"NASCluster": board.shown["NASCluster"]}, lambda: START) as (url, put):
        browser.open(url)
        found = Opened(browser, config, put, board, url)
        found.until("Files are served by")
        yield found
        assert browser.errors == []


def test_what_is_said_is_text_wherever_it_comes_from(page: Opened) -> None:
    """Names of a cluster.toml, and whatever a node says."""
    page.config = evolve(page.config, share={EVIL: ShareSection("opt", EVIL)})
    facts = with_layer(facts_of(page.config), "samba", Layer.FAILED, EVIL, (OTHER,))
    move = StateTransition(START, f"{EVIL} on {ONE}", Layer.UP, Layer.DOWN, EVIL, EVIL)
    page.see(
        facts,
        alarms=(evolve(SPLIT, what=EVIL, evidence=EVIL, advice=f"{EVIL}: `orchestrate {EVIL}`"),),
        moves=(move,),
        doing=EVIL,
        marks=((ONE, EVIL),),
    )
    page.until(EVIL)
    assert page.browser.run("document.querySelectorAll('#main img, #main [onerror], #main [src]').length") == 0
    for place in (".service b", ".alarm h2", ".command code", ".moves summary", ".node .why", ".doing"):
        assert EVIL in page.browser.run(f"document.querySelector({place!r}).textContent"), place


def test_an_alarm_comes_with_its_command_is_read_out_and_goes(page: Opened) -> None:
    page.see(off(facts_of(page.config)), alarms=(SPLIT,))
    page.until("r0 is split")
    assert page.browser.run("document.getElementById('said').textContent") == "Alarm, critical: r0 is split."
    assert page.browser.run("document.title") == "NASCluster: needs you now"
    typed = page.browser.run("document.querySelector('.command code').textContent")
    assert typed == f"orchestrate -c {page.config.path} recover-splitbrain r0 --plan"
    page.see()
    page.browser.until("!document.querySelector('.alarm')")
    assert page.browser.run("document.getElementById('said').textContent") == "Cleared: r0 is split."
    assert page.browser.run("document.title") == "NASCluster: all is well"


def test_a_tab_in_the_background_says_in_its_title_that_somebody_has_to_come(page: Opened) -> None:
    page.browser.run("void (window.other = open('about:blank'))")
    page.browser.until("document.hidden")
    page.see(alarms=(SPLIT,))
    page.browser.until("document.title == 'NASCluster: needs you now'")
    page.browser.run("other.close()")
    page.browser.until("!document.hidden")


def test_it_is_used_by_keyboard(page: Opened) -> None:
    page.see(alarms=(SPLIT,))
    page.browser.until("!!document.querySelector('.command')")
    for place, done in (
        (".command", "!!document.querySelector('.copy').dataset.copied"),
        ("button.machine", "document.querySelector('dialog').open"),
    ):
        for _ in range(20):
            page.browser.press("Tab")
            if page.browser.run(f"document.activeElement.matches({place!r})"):
                break
        page.browser.press("Enter")
        page.browser.until(done)
    page.browser.press("Escape")
    page.browser.until("!document.querySelector('dialog').open")


def test_a_click_shows_the_state_machine_with_its_state_lit(page: Opened) -> None:
    page.browser.run("document.querySelector('.resource button').click()")
    lit = "document.querySelector('.place.here text')?.textContent"
    assert page.browser.until(lit) == "DualPrimary"
    apart = {"connection": ConnectionState.CONNECTING}
    page.see(with_side(off(facts_of(page.config)), ONE, **apart))
    page.browser.until(f"{lit} == 'Degraded'")


def test_the_state_machine_of_a_layer_closes_when_its_node_is_lost(page: Opened) -> None:
    page.browser.run("[...document.querySelectorAll('.layer')].at(-1).click()")
    page.browser.until(
        "document.querySelector('dialog').open && "
        f"document.getElementById('machine-name').textContent.endsWith({OTHER!r})"
    )
    page.see(off(facts_of(page.config)))
    page.browser.until("!document.querySelector('dialog').open")


def test_a_split_brain_shows_both_sides(page: Opened) -> None:
    from tests.web.document_support import UP, shown

    found = shown(next(each for each in UP if each.name == "split-brain-both-wrote"))
    page.put("NASCluster", found)
    page.until("Which one stays?")
    assert (
        page.browser.run("[...document.querySelectorAll('.version h3')].map((one) => one.textContent).join()")
        == f"{ONE},{OTHER}"
    )
    assert page.browser.run("document.querySelectorAll('.choice .command, .choice .refused').length") == 2


def test_a_command_is_shown_only_when_it_can_be_typed(page: Opened) -> None:
    """While a supervisor repairs or another command runs, it would be refused."""
    from tests.web.document_support import UP, shown

    found = shown(next(each for each in UP if each.name == "split-brain-both-wrote"))
    down = evolve(SPLIT, kind=NOT_SERVED, what="r0 is not served", advice="orchestrate up")
    hung = evolve(SPLIT, kind=FENCING, what="one waits", advice=f"orchestrate fence {OTHER}")
    commands = (
        "[...document.querySelectorAll('.command code')].map((one) => one.textContent.split(' ').slice(3).join(' '))"
    )
    for work, words in (
        ((), ""),
        (((ONE, "a:1:2:supervise"),), "The supervisor is making a repair"),
        (((ONE, "b:3:4"),), "Another command is running"),
        ((), ""),
    ):
        page.put("NASCluster", evolve(found, snapshot=evolve(found.snapshot, alarms=(down, hung), leases=work)))
        page.until("Which one stays?")
        page.browser.until(f"(document.querySelector('.held')?.textContent ?? '').split('.')[0] == {words!r}")
        typed = page.browser.run(commands)
        assert f"fence {OTHER}" in typed, "it ends what the others wait for"
        assert "recover-splitbrain r0 --plan" in typed, "it changes nothing"
        assert any("--victim" in one for one in typed) is ("up" in typed) is (not work), typed


def test_many_clusters_are_a_line_each_and_the_sick_come_first(page: Opened) -> None:
    well = snapshot(page.config)
    for number in range(500):
        alarms = (SPLIT,) if number == 321 else ()
        name = f"customer-{number}"
        one = evolve(page.config, cluster=evolve(page.config.cluster, name=name))
        MetricsListener(page.board, one).on_snapshot(evolve(well, cluster=name, alarms=alarms))
        page.put(name, page.board.shown[name])
    page.browser.until("document.querySelectorAll('.row').length == 501")
    assert page.browser.run("document.querySelector('.row b').textContent") == "customer-321"
    page.browser.run("document.querySelector('.row').click()")
    page.browser.until("document.querySelector('.alarm h2')?.textContent == 'r0 is split'")
    page.browser.run("history.back()")
    page.browser.until("document.querySelectorAll('.row').length == 501")
    page.browser.open("about:blank")
    # the way back shows what is known, and draws all of it again once the supervisor has answered
    page.browser.open(page.url)
    page.browser.until("document.querySelectorAll('.row').length == 501")
    watch_lines(page)
    page.put("customer-321", evolve(page.board.shown["customer-320"]))
    page.browser.until("document.querySelector('.row b').textContent == 'customer-0'")
    assert touched(page) == ["customer-321"], "the others are neither moved nor drawn again"
    watch_lines(page)
    page.browser.run("filter.value = 'customer-49'; filter.dispatchEvent(new Event('input'))")
    page.browser.until("[...document.querySelectorAll('.row')].filter((row) => row.checkVisibility()).length == 11")
    assert touched(page) == [], "what is not looked for is hidden"


def test_what_was_looked_for_still_stands_in_its_field_on_the_way_back(page: Opened) -> None:
    """Else a cluster in trouble is missing in the list, and nothing says why."""
    page.put("other", page.board.shown["NASCluster"])
    page.browser.until("document.querySelectorAll('.row').length == 2")
    page.browser.run("filter.value = 'nascluster'; filter.dispatchEvent(new Event('input'))")
    page.browser.until("document.querySelector('.clusters li[hidden]')?.textContent.includes('other')")
    page.browser.run("document.querySelector('.row').click()")
    # a row has the cluster's words, too
    page.browser.until("!document.getElementById('filter') && !!document.querySelector('.name')")
    page.browser.run("history.back()")
    page.browser.until("document.getElementById('filter') && document.querySelectorAll('.clusters .row').length == 2")
    assert page.browser.run("filter.value") == "nascluster"
    page.browser.run("filter.value = ''; filter.dispatchEvent(new Event('input'))")
    page.browser.until("!document.querySelector('.clusters li[hidden]')")


def watch_lines(page: Opened) -> None:
    """Note from now on which lines are moved, changed, or drawn again as they were. `given`: see dom.js."""
    page.browser.run("""
        document.querySelectorAll('.row').forEach((row) => { row.given.old = true; });
        window.touched = new Set();
        window.watcher?.disconnect();
        window.watcher = new MutationObserver((all) => all.forEach((one) => {
            for (const part of [one.target, ...one.addedNodes, ...one.removedNodes]) {
                const line = (part.closest ? part : part.parentElement)?.closest('.clusters li');
                if (line) window.touched.add(line.querySelector('b').textContent);
            }
        }));
        window.watcher.observe(document.querySelector('.clusters'), { childList: true, subtree: true, characterData: true })""")


def touched(page: Opened) -> list[str]:
    """Names of those clusters."""
    return page.browser.run("""
        document.querySelectorAll('.row').forEach((row) => { if (!row.given.old) window.touched.add(row.querySelector('b').textContent); });
        [...window.touched]""")


def test_an_address_whose_cluster_has_gone_leads_back(page: Opened) -> None:
    for name in ("renamed", "100%"):
        page.browser.run(f"location.hash = {name!r}")
        page.until(
            f"{name} is not watched now\n\nThe supervisor has only just started, or it has no cluster of this name."
        )
        page.browser.until("!!document.querySelector('.back')")
        page.browser.run("document.querySelector('.back').click()")
        page.until("Files are served by")


def test_it_says_that_no_cluster_is_watched(page: Opened) -> None:
    """As after a restart, while no node answers. What an open page showed before is old then."""
    with serving({}, lambda: START) as (url, _):
        page.browser.open(url)
        page.until("No cluster is watched now")
        page.browser.open(page.url)
        page.until("Files are served by")


def test_it_says_when_the_supervisor_has_gone(page: Opened) -> None:
    with serving({"NASCluster": page.board.shown["NASCluster"]}, lambda: START) as (url, _):
        page.browser.open(url)
        page.until("Files are served by")
    assert "What you see here is from then" in page.browser.until("document.querySelector('.lost')?.textContent")
    page.browser.run("Date.now = ((real) => () => real() + 36e6)(Date.now)")  # a laptop slept for ten hours
    page.browser.until("document.querySelector('.time').textContent.startsWith('08:13')")
    assert "since Nov\xa014, 22:13:2" in page.browser.run("document.querySelector('.lost').textContent")
    page.browser.open(page.url)
    page.until("Files are served by")
    page.browser.errors.clear()  # Chromium's own words about the connection


def test_a_warning_has_no_green_tick(page: Opened) -> None:
    assert page.browser.run("document.querySelector('h1 .sign').classList.contains('well')")
    page.see(alarms=(AWAY,))
    page.until(AWAY.what)
    assert page.browser.run("document.querySelector('h1 .sign').classList.contains('soon')")


def test_an_outage_looks_different_from_a_lost_spare(page: Opened) -> None:
    facts = facts_of(page.config)
    for name, seen in (("a-spare", off(facts)), ("z-outage", with_layer(facts, "samba", Layer.DOWN, "", (ONE, OTHER)))):
        one = evolve(page.config, cluster=evolve(page.config.cluster, name=name))
        MetricsListener(page.board, one).on_snapshot(snapshot(one, seen, alarms=(evolve(SPLIT, kind=DIVERGED),)))
        page.put(name, page.board.shown[name])
    page.browser.until("document.querySelectorAll('.row').length == 3")
    rows = page.browser.run("""[...document.querySelectorAll('.row')].map((row) =>
        [row.querySelector('b').textContent, row.querySelector('.label')?.textContent, getComputedStyle(row).backgroundColor])""")
    assert [row[:2] for row in rows] == [["z-outage", "Outage"], ["a-spare", "No spare"], ["NASCluster", None]]
    assert len({row[2] for row in rows}) == 3
    assert page.browser.run("[document.querySelector('h1').textContent, document.title]") == [
        "1 cluster has an outage",
        "3 clusters: outage",
    ]
    page.browser.run("document.querySelector('.row').click()")
    page.browser.until("!!document.querySelector('.answers.outage')")


def test_incidents_are_drawn_and_told_as_text_in_local_time(page: Opened) -> None:
    night = START - 3600
    hours = [(night - 3600 * back + later, how) for back in range(7, 0, -1) for later, how in ((0, STOPPED), (8, WELL))]
    records = watch("x", START, (night - 90_000, WELL), *hours, (night, STOPPED | {"why": EVIL}), (night + 8, WELL))
    page.board.histories["NASCluster"] = RecentHistory(dict.fromkeys(records))
    page.see()
    page.browser.call("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
    try:
        page.browser.open("about:blank")
        page.browser.open(page.url)
        page.until("8 outages, 1 min 4 s in all.")
        newest = page.browser.run("document.querySelector('.incidents > li').innerText")
    finally:
        page.browser.call("Emulation.setTimezoneOverride", timezoneId="UTC")
    assert all(words in newest for words in ("02:43:20", EVIL, "Clients were not served for 8 s.")), newest
    counts = "['.mark.is-outage', '.incidents > li', '#main img'].map((one) => document.querySelectorAll(one).length)"
    assert page.browser.run(counts) == [8, 5, 0]
    page.browser.run("document.querySelector('.mark.is-outage').click()")
    assert page.browser.run("document.activeElement === document.querySelector('.incidents > li:nth-child(8)')")


def test_a_standby_is_ready_to_take_over(page: Opened, tmp_path: Path) -> None:
    page.config = loaded(tmp_path, FENCED_SERVICE)
    page.board.histories["NASCluster"] = RecentHistory()
    facts = service_on_one(page.config)
    for node in facts.nodes:
        facts = facts.with_node(evolve(node, tickets=(("r0", " ".join(ticket_words(node.side("r0")))),)))
    page.see(facts)
    page.until(f"If {ONE} is lost, {OTHER} takes over by itself.")
    standby = page.browser.run("document.querySelectorAll('.node')[1].innerText")
    assert ("Ready to take over" in standby, "parts are up" in standby) == (True, False)


def test_the_summary_says_why_a_pair_that_serves_is_red(page: Opened) -> None:
    page.see(alarms=(Problem(WRITES_STOPPED, "r0", "clients can only read"),))
    page.until("But clients can only read.")


def test_a_silent_node_is_not_said_to_run(page: Opened) -> None:
    page.see(silent=((ONE, START - 4),))
    page.until("has not answered for")
    assert "parts are up" not in page.browser.run("document.querySelector('.node').innerText")


def test_the_history_says_what_is_over_and_how_long_it_lasted(page: Opened) -> None:
    full = WELL | {"alarms": ("it is full",), "severities": ("critical",)}
    story = {9000: WELL, 8000: full, 7400: WELL, 600: LOST, 590: ALONE}
    records = watch("x", START, *((START - ago, how) for ago, how in story.items()))
    page.board.histories["NASCluster"] = RecentHistory(dict.fromkeys(records))
    page.see()
    page.until("Clients are served again, but")
    page.until("It lasted 10\u00a0min.")


def test_a_split_brain_has_no_green_tick(page: Opened) -> None:
    page.see(alarms=(SPLIT,))
    page.until("Split brain. ")
    assert page.browser.run("document.querySelector('h1').className") == "answer now"


def text_of(page: Opened, place: str = "#main") -> str:
    return page.browser.run(f"document.querySelector({place!r}).innerText").replace("\u00a0", " ")


@pytest.mark.parametrize("is_off", [False, True])
def test_a_pair_in_maintenance_is_not_well(page: Opened, tmp_path: Path, is_off: bool) -> None:
    page.config = loaded(tmp_path, FENCED_SERVICE)
    facts = service_on_one(page.config)
    page.see(off(facts) if is_off else facts, maintenance=frozenset({OTHER}))
    page.browser.until("document.title == 'NASCluster: in maintenance'")
    assert page.browser.run("document.querySelector('h1 .sign').classList.contains('soon')")
    assert "Nothing to do" not in text_of(page)
    page.put("other", page.board.shown["NASCluster"])
    page.until("All 2 clusters are in maintenance")
    assert f"In maintenance: {OTHER}." in text_of(page, ".row")


def test_an_old_figure_of_the_room_has_its_age(page: Opened) -> None:
    facts = facts_of(page.config)
    facts = facts.with_node(
        facts.node(ONE).with_layer(LayerFact("mount opt", Layer.UP, room=Fullness(20, 8000, 10000)))
    )
    page.see(facts, at=START - 5)
    page.until("20 % full")
    assert "ago" not in text_of(page, ".room")
    page.see(facts, at=START - 300)
    page.until("free. That was 5\u00a0min ago.")


def test_times_do_not_count_from_a_pause_of_the_supervisor(page: Opened) -> None:
    facts = facts_of(page.config)
    facts = ClusterFacts(tuple(evolve(node, ended=3 * 86400) for node in facts.nodes))
    listener = MetricsListener(page.board, page.config)
    for ago, seen in ((600, facts), (30, away(away(facts), ONE)), (4, facts)):
        listener.on_snapshot(snapshot(page.config, seen, at=START - ago))
    page.put("NASCluster", page.board.shown["NASCluster"])
    page.until("runs for 3\u00a0days")
    assert "for more than 4 s" in text_of(page, "h1")


def test_more_tabs_than_a_browser_has_connections_all_follow_the_cluster(page: Opened) -> None:
    for _ in range(8):
        page.browser.run("void (window.tabs ??= []).push(open(location.href))")
    try:
        page.browser.until("tabs.every((tab) => tab.document.title == 'NASCluster: all is well')")
        page.see(alarms=(SPLIT,))
        page.browser.until("tabs.every((tab) => tab.document.title == 'NASCluster: needs you now')")
        assert not page.browser.run("tabs.some((tab) => tab.document.querySelector('.lost'))")
    finally:
        page.browser.run("tabs.forEach((tab) => tab.close())")
        page.browser.until("!document.hidden")


def test_a_changed_password_empties_an_open_page(page: Opened, tmp_path: Path) -> None:
    password = tmp_path / "password"
    password.write_text("the first password")
    login = base64.b64encode(b"anybody:" + password.read_bytes()).decode()
    shown = page.board.shown["NASCluster"]
    with serving({"NASCluster": shown}, lambda: START, PageAccessGuard(password)) as (url, put):
        page.browser.call("Network.enable")
        page.browser.call("Network.setExtraHTTPHeaders", headers={"Authorization": f"Basic {login}"})
        try:
            page.browser.open(url)
            page.until("Files are served by")
            password.write_text("the second password")
            put("NASCluster", evolve(shown, snapshot=evolve(shown.snapshot, alarms=(SPLIT,))))
            page.until("The password has changed")
            assert not any(word in text_of(page, "body") for word in (ONE, SPLIT.what))
        finally:
            page.browser.call("Network.setExtraHTTPHeaders", headers={})


def test_a_click_on_a_command_shows_that_it_was_copied(page: Opened) -> None:
    page.see(alarms=(SPLIT,))
    page.browser.until("!!document.querySelector('.command')")
    page.browser.call("Emulation.setFocusEmulationEnabled", enabled=True)
    try:
        page.browser.run("document.querySelector('.command').click()")
        page.browser.until("getComputedStyle(document.querySelector('.copy'), '::after').content == '\"Copied\"'")
    finally:
        page.browser.call("Emulation.setFocusEmulationEnabled", enabled=False)


def test_versions_that_reach_further_than_asked_name_what_was_asked(page: Opened) -> None:
    day = 86400
    room = [[at, 1 << 30, 4 << 30, at - 40 * day] for at in (START - day, START)]
    versions = {"oldest": START - 40 * day, "wanted_seconds": 30 * day, "writable_bytes": None}
    page.see(figures={"room": room, "versions": versions})
    page.until("Reach of the versions")
    assert "Reach of the versions 40 days (asked for: 30 days)" in text_of(page, ".plots")
    assert "Used 1.0 GiB of 4.0 GiB" in text_of(page, ".plots")


def test_the_fullest_quota_comes_first(page: Opened) -> None:
    uses = [("share", "<b>free</b>", 5 << 30, 0), ("user", "anna", 9 << 30, 10 << 30)]
    page.see(
        figures={"quotas": [dict(zip(("kind", "name", "used_bytes", "limit_bytes"), one, strict=True)) for one in uses]}
    )
    page.until("Quotas")
    assert (
        " ".join(text_of(page, ".quotas ul").split())
        == "user anna 9.0 GiB of 10.0 GiB share <b>free</b> 5.0 GiB of no limit"
    )


def test_a_failed_drill_is_something_to_do(page: Opened) -> None:
    facts, drill = facts_of(page.config), DrillRecord(int(START), DrillResult.FAILED, ONE, OTHER, None, "it hung")
    facts = facts.with_node(evolve(facts.node(OTHER), records=RecordsOnNode(drill=drill)))
    page.see(facts, alarms=Assessment(page.config.build_goal(Direction.UP), facts).problems)
    page.until("the last drill has failed")
    assert "Nothing to do" not in text_of(page)
    assert text_of(page, ".alarm .command:last-of-type code").endswith(" drill")


def test_the_history_tells_a_recovery_without_the_names_of_its_steps(page: Opened) -> None:
    records = watch("x", START, (START - 900, WELL), (START - 600, STOPPED), (START - 590, WELL))
    steps = ("record-consent", "discard-changes", "forget-recovery")
    deeds = [
        Deed(START - 598 + later, DeedKind.STEP, ONE, OTHER, f"{one}:r0:{OTHER}") for later, one in enumerate(steps)
    ]
    page.board.histories["NASCluster"] = RecentHistory(dict.fromkeys((*records, *deeds)))
    page.see()
    page.until(f"worked on the split brain of r0 on {OTHER} and had {OTHER} give up its copy of r0.")
    assert "consent" not in page.browser.run("document.querySelector('.incidents').textContent")


def test_an_interrupted_restore_is_something_to_do_and_its_path_needs_a_login(page: Opened) -> None:
    facts, job = facts_of(page.config), Job(JobKind.RESTORE, "", "owner@desk", 0, ONE, arguments=("files/salaries",))
    facts = facts.with_node(evolve(facts.node(ONE), jobs=(JobRecord(job.record_name, 1, job),)))
    page.see(facts, alarms=Assessment(page.config.build_goal(Direction.UP), facts).problems)
    page.until("files may be missing or half written")
    assert not any(words in text_of(page, "body") for words in ("Nothing to do", "salaries"))


def texts_during(page: Opened, tmp_path: Path, pair: str, fault) -> list[str]:
    """What the page says at each change, while a simulated pair has this fault."""
    pictures = []

    async def act(outputs):
        await fault(outputs.scene)
        for _ in range(200):
            pictures.extend(one for one in outputs.pages() if not pictures or one is not pictures[-1])
            await sleep(SAMPLE_SECONDS)

    (tmp_path / "pair").mkdir()
    PAIRS[pair](tmp_path / "pair", act, 1)
    texts = []
    for number, shown in enumerate(pictures):
        page.put("NASCluster", evolve(shown, snapshot=evolve(shown.snapshot, doing=f"Picture {number}.")))
        page.until(f"Picture {number}.")
        texts.append(text_of(page))
    return texts


@pytest.mark.parametrize("pair", ["both serve", "one serves"])
def test_a_pair_out_of_sight_is_no_outage(page: Opened, tmp_path: Path, pair: str) -> None:
    async def lose_the_route(scene):
        for index in (0, 1):
            scene.world.management(index, works=False)

    texts = texts_during(page, tmp_path, pair, lose_the_route)
    assert "not known" in texts[-1]
    assert not [text for text in texts if "outage" in text.lower() or "You have to act" in text]


@pytest.mark.parametrize("pair", ["both serve", "one serves"])
def test_a_take_over_asks_only_to_switch_the_dead_node_on(page: Opened, tmp_path: Path, pair: str) -> None:
    async def cut_the_power(scene):
        scene.stack.cut(0)

    texts = texts_during(page, tmp_path, pair, cut_the_power)
    assert f"switch {ONE} on" in texts[-1].replace("Switch", "switch")
    assert not [text for text in texts if "You have to act" in text or " fence " in text or " fence-ack " in text]
