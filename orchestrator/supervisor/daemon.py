"""`orchestrate supervise` as a process: one supervisor for each cluster, signals, and messages to systemd.

SIGTERM and SIGINT end it within a second. SIGHUP reads every cluster.toml again. If a file has a mistake, that is
logged and the old one stays in force.
"""

from __future__ import annotations

import gc
import math
import os
import re
import signal
import socket
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import anyio
from anyio.abc import TaskGroup
from attrs import define, evolve, field

from orchestrator.config import Config
from orchestrator.config.folder import load_each
from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.config.shared_settings import is_shared_file
from orchestrator.config.supervise import PageSection
from orchestrator.errors import ConfigError, LeaseHeldError, OrchestrateError, RefusedError
from orchestrator.node.follow.follower_messages import StreamBroken
from orchestrator.node.follow.node_follower import NO_HOLDER
from orchestrator.node.lease import describe_this_run
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.health import find_alarms
from orchestrator.probes.probe import Question
from orchestrator.probes.probe_alarms import ProbeAlarms, create_probe_alarms
from orchestrator.probes.viewer import ViewerProbes
from orchestrator.run.journal import Journal, close_unfinished_steps, last_known_identifiers
from orchestrator.subjects.adoption.run_surveys import survey_and_complete_config
from orchestrator.subjects.rehearsal.supervise import rehearse_forever
from orchestrator.subjects.verify.scheduler import VerifyScheduler
from orchestrator.supervisor import systemd_notify
from orchestrator.supervisor.config_change_alarm import COMPARE_SECONDS, ConfigChangeAlarm
from orchestrator.supervisor.history_recorder import HistoryRecorder
from orchestrator.supervisor.lead import LeadBeginning, LeadWaiter
from orchestrator.supervisor.listeners.alerts import alarms_as_last_told, load_standing_alarms
from orchestrator.supervisor.listeners.create import WrapAlerts, create_listeners
from orchestrator.supervisor.listeners.leader_alerts import LeaderAlerts, SharedAlertState
from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.supervisor.listeners.protocols import SnapshotListener
from orchestrator.supervisor.observe.fair_share import FairShareScheduler
from orchestrator.supervisor.observe.observer import Observer
from orchestrator.supervisor.observe.standby import Standby
from orchestrator.supervisor.standby_history import StandbyHistory
from orchestrator.supervisor.supervisor import (
    Supervisor,
    alarms_from_journal,
    maintenance_from_journal,
    repair_history_from_journal,
)
from orchestrator.supervisor.system_disk import cover_read_only_folders
from orchestrator.supervisor.unwatched_clusters import UnwatchedReporter, config_if_alerts_usable, unwatched_with_alarm
from orchestrator.supervisor.verdict_publisher import DescribeStatus, VerdictPublisher
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.state_enums import Direction
from states.model.supervisor_status import reload_advice
from states.model.usual_errors import way_on
from states.watch.cluster_snapshot import ClusterSnapshot

OLD_CONFIG_KEPT_ADVICE = "correct the file, then send SIGHUP. Until then the old configuration stays in use"
"""What to do about a mistake in a file that was valid before."""
RETRY_SECONDS = 10.0
"""Seconds until a cluster that could not be supervised is tried again."""
STARTUP_SECONDS, GC_INTERVAL_SECONDS = 60.0, 300.0
"""Seconds until everything is loaded, and between two garbage collections. Each collection takes less than a
millisecond."""
GC_THRESHOLD = 5000
"""New containers after which Python collects garbage by itself. With its default of 700, many answers came 0.5 ms
later."""
CLOSE_TIMEOUT_SECONDS = 0.2
"""Seconds that closing the connections may take."""
FORCE_CLOSE_SECONDS = 0.75
"""Seconds after SIGTERM until connections are closed even if something still waits for a node."""


@define(eq=False)
class SupervisorDaemon:
    """The process that runs one supervisor for each cluster. `paths`: cluster.toml files. `transport`, `journal`: how a
    cluster's nodes are reached, and where its journal is. `holder`: this process, as leases name it. `clock`: seconds
    since the epoch. `log`: a structlog logger. `standby`: do not end when other supervisors watch every cluster.
    `describe`: makes the texts of a verdict."""

    paths: tuple[Path, ...]
    transport: Callable[[Config], Transport]
    journal: Callable[[Config], Path]
    holder: str
    clock: Callable[[], float]
    log: Any
    standby: bool = False
    host: str = field(factory=socket.gethostname)
    describe: DescribeStatus | None = None
    _configs: dict[Path, Config] = field(factory=dict)
    _scopes: dict[Path, anyio.CancelScope] = field(factory=dict)
    _board: SnapshotBoard = field(factory=SnapshotBoard)
    _turns: FairShareScheduler = field(factory=FairShareScheduler)
    _ended: dict[Path, OrchestrateError] = field(factory=dict)
    _listens: tuple[str, PageSection, Path] | None = None
    _pages: anyio.CancelScope | None = None
    _broke_at: dict[Path, float] = field(factory=dict)
    _standbys: dict[Path, Standby] = field(factory=dict)
    _unwatched: UnwatchedReporter = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._unwatched = UnwatchedReporter(self._board, self.journal, self.clock, self.log)

    async def run(self) -> None:
        """Supervise until SIGTERM. An error in one cluster does not end the others. If no cluster is left, the last
        error is raised: ConfigError, JournalError, or LeaseHeldError if another supervisor watches."""
        try:
            self._configs = load_all_configs(self.paths, self._report_bad_config)
        except ConfigError:
            async with anyio.create_task_group() as group:
                await self._send_last_alerts_and_stop(group)
            raise
        async with anyio.create_task_group() as group:
            self._find_names_of_invalid_configs()
            group.start_soon(self._report_unwatched_forever, group)
            await group.start(self._handle_signals, group)
            group.start_soon(systemd_notify.ping_watchdog_forever)
            group.start_soon(collect_garbage_forever)
            self._restart_http_if_changed(group)
            for path in self._configs:
                self._start_cluster_task(path, group)
            systemd_notify.notify_ready(self._systemd_status_line())
        systemd_notify.notify("STOPPING=1")
        if self._ended and self._ended.keys() == self._configs.keys():
            raise list(self._ended.values())[-1]

    async def _send_last_alerts_and_stop(self, group: TaskGroup) -> None:
        """Send the alerts that no cluster is watched any more, wait for their delivery, and stop the daemon."""
        self._find_names_of_invalid_configs()
        self._unwatched.publish_alarms(self._configs.values(), group)
        await self._unwatched.wait_until_delivered()
        group.cancel_scope.cancel()

    def _find_names_of_invalid_configs(self) -> None:
        """Give each refused file its cluster's name, if that can be read and is not taken. Else it keeps the file's
        name."""
        taken = {config.cluster.name for config in self._configs.values()}
        for path, one in self._unwatched.by_file.items():
            if path not in self._configs:
                name = (
                    one.config.cluster.name
                    if one.config is not None and one.config.cluster.name not in taken
                    else path.name
                )
                name = str(path) if name in taken else name
                self._unwatched.by_file[path] = unwatched_with_alarm(
                    name, one.alarm.evidence, one.alarm.advice, one.config, one.alarm.severity
                )
                taken.add(name)

    async def _report_unwatched_forever(self, group: TaskGroup) -> None:
        """Raise an alarm for each configuration file that is not supervised, also for a new one in a folder. Clear the
        alarm when the file is supervised or gone."""
        by_file = self._unwatched.by_file
        while True:
            there = {one for path in self.paths for one in (path.glob("*.toml") if path.is_dir() else (path,))}
            for path in there - self._configs.keys() - by_file.keys():
                if path.exists() and not is_shared_file(path):
                    by_file[path] = unwatched_with_alarm(
                        path.name,
                        f"{path} was added after the supervisor had read its files",
                        reload_advice(),
                        None,
                        Severity.WARNING,
                    )
            for path, standby in self._standbys.items():
                if standby.is_cut_off and path in self._configs:
                    self._report_cluster_unwatched(
                        self._configs[path],
                        "this standby reaches no node, and cannot tell whether another one watches",
                        group,
                    )
            for path in [
                path for path in by_file if self._is_stably_supervised(path) or path not in there | self._configs.keys()
            ]:
                del by_file[path]
            self._unwatched.publish_alarms(self._configs.values(), group)
            await anyio.sleep(COMPARE_SECONDS)

    def _is_stably_supervised(self, path: Path) -> bool:
        """Whether the cluster has a snapshot or this supervisor stands by for it, and its supervision has not failed
        for two retry intervals. A fault that comes at every start would have shown by then."""
        name = self._configs[path].cluster.name if path in self._configs else ""
        seen = self._board.shown.get(name) is not None or name in self._board.standing_by
        return seen and anyio.current_time() - self._broke_at.get(path, -math.inf) > 2 * RETRY_SECONDS

    def _systemd_status_line(self) -> str:
        return f"supervising {', '.join(config.cluster.name for config in self._configs.values())}"

    # -- signals -------------------------------------------------------------------------------------------------------

    async def _handle_signals(self, group: TaskGroup, *, task_status: anyio.abc.TaskStatus[None]) -> None:
        with anyio.open_signal_receiver(signal.SIGTERM, signal.SIGINT, signal.SIGHUP) as signals:
            task_status.started()
            async for number in signals:
                if number == signal.SIGHUP:
                    self._reload_configs(group)
                else:
                    self.log.info("ending", signal=signal.Signals(number).name)
                    systemd_notify.notify("STOPPING=1")
                    group.cancel_scope.cancel()

    def _report_bad_config(self, path: Path, error: ConfigError) -> None:
        remedy = (
            OLD_CONFIG_KEPT_ADVICE
            if path in self._configs
            else "correct the file, then send SIGHUP or restart the supervisor"
        )
        self.log.warning("config_refused", file=str(path), seen=str(error), remedy=remedy)
        if path not in self._configs:
            advice = reload_advice(reason="correct the file")
            self._unwatched.by_file[path] = unwatched_with_alarm(
                path.name, " ".join(str(error).split()), advice, config_if_alerts_usable(path)
            )

    def _reload_configs(self, group: TaskGroup) -> None:
        """Read every file again. Restart clusters whose file has changed, start new ones, and drop those whose file was
        removed. A file with
        a mistake changes nothing."""
        systemd_notify.notify_reloading()
        bad: set[Path] = set()

        def note_bad_config(path: Path, error: ConfigError) -> None:
            if path.exists() or path not in self._configs:  # else it has gone, and its cluster is left
                bad.add(path)
                self._report_bad_config(path, error)

        try:
            found = load_all_configs(self.paths, note_bad_config)
        except ConfigError as error:
            if not bad:  # else it was said of each
                self.log.warning("config_refused", seen=str(error), remedy=OLD_CONFIG_KEPT_ADVICE)
            found, bad = {}, {*self._configs}
        for path in self._configs.keys() - found.keys() - bad:
            self.log.info("config_gone", file=str(path), cluster=self._configs.pop(path).cluster.name)
            self._scopes[path].cancel()
        for path, new in found.items():
            old = self._configs.get(path)
            self.log.info("config_read", file=str(path), changed=new != old)
            self._configs[path] = new
            if old is None:
                self._unwatched.by_file.pop(path, None)
            if old is None and path not in self._scopes:  # one that was left and is still ending goes on with it
                self._start_cluster_task(path, group)
            elif new != old:
                self._scopes[path].cancel()  # it is begun again with the new one
        self._find_names_of_invalid_configs()
        self._unwatched.publish_alarms(self._configs.values(), group)
        self._restart_http_if_changed(group)
        systemd_notify.notify_ready(self._systemd_status_line())

    # -- clusters ------------------------------------------------------------------------------------------------------

    def _start_cluster_task(self, path: Path, group: TaskGroup) -> None:
        self._scopes[path] = anyio.CancelScope()  # there from now on: a signal may come before the task has begun
        group.start_soon(self._supervise_with_restarts, path, group)

    async def _supervise_with_restarts(self, path: Path, group: TaskGroup) -> None:
        """Supervise one cluster until its configuration is removed, and restart that whenever the configuration
        changes."""
        while path in self._configs:
            config = self._configs[path]
            with anyio.CancelScope() as self._scopes[path]:
                try:
                    await self._supervise_or_stand_by(config, group)
                except OrchestrateError as error:
                    self.log.warning("ended", cluster=config.cluster.name, seen=str(error))
                    self._report_cluster_unwatched(config, str(error), group)
                    await self._stop_if_no_cluster_left(path, error, group)
                    await anyio.sleep(RETRY_SECONDS)
                except Exception as error:  # a bug met in one cluster ends no other's supervision
                    self.log.warning(
                        "broke_off",
                        cluster=config.cluster.name,
                        seen=f"{type(error).__name__}: {error}",
                        exc_info=error,
                    )
                    self._report_cluster_unwatched(
                        config, f"a bug in orchestrate ({type(error).__name__}); the supervisor's log has more", group
                    )
                    await anyio.sleep(RETRY_SECONDS)
            self._ended.pop(path, None)
            if self._configs.get(path) is not config:
                self._board.forget_cluster(config.cluster.name)
            await anyio.lowlevel.checkpoint()
        del self._scopes[path]

    async def _stop_if_no_cluster_left(self, path: Path, error: OrchestrateError, group: TaskGroup) -> None:
        self._ended[path] = error
        if self._ended.keys() >= self._configs.keys():
            await self._send_last_alerts_and_stop(group)

    def _report_cluster_unwatched(self, config: Config, why: str, group: TaskGroup) -> None:
        """Say everywhere that the cluster is not watched."""
        task = way_on(why, "type `orchestrate check` on the machine of the supervisor, as its user")
        advice = Advice(
            first=ManualTask(
                ManualTaskKind.REPAIR_NODE, f"{task}; the supervisor tries again every {RETRY_SECONDS:.0f} s"
            )
        )
        self._board.publish_snapshot(config.cluster.name, None)
        self._broke_at[config.path] = anyio.current_time()
        self._unwatched.by_file[config.path] = unwatched_with_alarm(
            config.cluster.name, " ".join(why.split()), advice, config
        )
        self._unwatched.publish_alarms(self._configs.values(), group)

    async def _supervise_or_stand_by(self, written: Config, group: TaskGroup) -> None:
        """Watch a cluster, and stand by whenever another supervisor does."""
        transport, turn = self.transport(written), LeadBeginning()
        on_node = anyio.CancelScope()
        try:
            config = await self._complete_config_from_nodes(written, transport, group)
            if self._is_on_node(config):
                group.start_soon(self._rehearse_on_node, config, transport, on_node)
            while True:
                try:
                    return await self._build_and_run_supervisor(config, written, transport, turn)
                except LeaseHeldError as error:
                    if config.supervise.on_nodes:
                        turn = await self._watch_until_turn(config, transport, error)
                    else:
                        silent = await self._stand_by(config, transport, error, group)
                        turn = LeadBeginning(
                            silent={name: StreamBroken(name, why, True) for name, why in silent.items()}
                        )
        finally:
            on_node.cancel()
            with anyio.CancelScope(shield=True), anyio.move_on_after(CLOSE_TIMEOUT_SECONDS):
                await transport.aclose()

    def _is_on_node(self, config: Config) -> bool:
        return config.path == NODE_CONFIG and self.host in config.storage_nodes

    async def _rehearse_on_node(self, config: Config, transport: Transport, until: anyio.CancelScope) -> None:
        def latest() -> ClusterSnapshot | None:
            shown = self._board.shown.get(config.cluster.name)
            return shown.snapshot if shown is not None else None

        log = self.log.bind(cluster=config.cluster.name)
        with until:
            await rehearse_forever(config, transport, self.host, latest, log)

    async def _watch_until_turn(self, config: Config, transport: Transport, error: LeaseHeldError) -> LeadBeginning:
        """Watch as a standby until this supervisor's turn to lead comes. With supervisors on the nodes there is always
        another one, so none of them ends for that reason."""
        self.log.info("standing_by", cluster=config.cluster.name, seen=str(error).partition("\n")[0])
        remote = NodeScriptRunner(config, transport, anyio.current_time)
        history = StandbyHistory(config, transport, self.clock, self.log.bind(cluster=config.cluster.name), self.host)
        self._board.histories[config.cluster.name] = history.recent
        show = MetricsListener(self._board, config).on_snapshot
        report = partial(listener_failure_logger(self.log, config.cluster.name), "a probe for the page has failed")
        probes = ViewerProbes(remote, self.clock, show, lambda: self._board.open_pages > 0, report_failure=report)
        observer = Observer(remote, config.build_goal(Direction.UP), self.clock, stands_by=True, host=self.host)
        verdict = VerdictPublisher(config, observer.request_look) if self._is_on_node(config) else None

        def take(snapshot: ClusterSnapshot) -> None:
            if verdict is not None:
                verdict.on_snapshot(snapshot)
            probes.on_snapshot(snapshot)

        async with anyio.create_task_group() as group:
            group.start_soon(probes.run)
            if verdict is not None:
                group.start_soon(verdict.run)
            turn = await LeadWaiter(remote, self.host, take, history).wait_for_turn(observer)
            group.cancel_scope.cancel()
        self.log.info("taking_over", cluster=config.cluster.name, silent=sorted(turn.silent), replaces=turn.replaces)
        return turn

    async def _stand_by(
        self, config: Config, transport: Transport, error: LeaseHeldError, group: TaskGroup
    ) -> dict[str, str]:
        """Wait until the other supervisor has ended or vanished. Returns the nodes that do not answer, and why."""
        name, other = config.cluster.name, str(error).partition("\n")[0]
        if not self.standby:
            self.log.warning("ended", cluster=name, seen=str(error))
            await self._stop_if_no_cluster_left(config.path, error, group)
            await anyio.lowlevel.checkpoint()
        self.log.info("standing_by", cluster=name, seen=other)
        self._board.standing_by[name] = f"{other} This supervisor stands by."
        self._board.publish_snapshot(name, None)
        self._standbys[config.path] = Standby(transport, config.node_names)
        try:
            silent = await self._standbys[config.path].wait_until_lock_free()
        finally:
            del self._board.standing_by[name], self._standbys[config.path]
        self._ended.pop(config.path, None)
        self.log.info("taking_over", cluster=name)
        return silent

    async def _build_and_run_supervisor(
        self, config: Config, written: Config, transport: Transport, turn: LeadBeginning
    ) -> None:
        name, section = config.cluster.name, config.supervise
        try:
            if config.path == NODE_CONFIG:
                await cover_read_only_folders()
        except OSError as error:  # the journal says whether that matters
            self.log.warning("records_not_in_memory", cluster=name, seen=str(error))
        with Journal(self.journal(config), self.clock) as journal:
            for intent in close_unfinished_steps(journal):
                self.log.info(
                    "left_open",
                    cluster=name,
                    step=intent.key,
                    node=intent.node,
                    why="an earlier run ended before it knew",
                )
            history = repair_history_from_journal(journal.past, self.clock(), section.flaps, section.flap_window)
            newest = {one[:2]: one for one in (*last_known_identifiers(journal.past), *turn.newest)}
            ledger = RunLedger(newest=tuple(newest.values()))
            marks, alarms = maintenance_from_journal(journal.past), alarms_from_journal(journal.past)
            journal.drop_loaded_records()
            remote = NodeScriptRunner(
                config, transport, anyio.current_time, who=describe_this_run("supervise", self.clock())
            )
            observer = Observer(
                remote,
                config.build_goal(Direction.UP),
                self.clock,
                self.holder,
                ledger=ledger,
                marks=marks,
                silent=turn.silent,
                replaces=turn.replaces,
                write=lambda **record: journal.write({"run": "supervise", **record}, note=True),
                turns=self._turns,
                host=self.host,
            )
            shared = SharedAlertState(
                transport, config.storage_nodes, self.journal(config).with_suffix(".alarms.json"), self.log
            )
            as_leader = None
            if section.on_nodes:  # our journal lacks what has happened under other leaders
                await shared.fetch(frozenset(turn.silent))
                alarms = load_standing_alarms(shared.file, self.log)
                as_leader = partial(LeaderAlerts, shared, replaces_leader=turn.replaces != NO_HOLDER)
            elif section.alerts.has_channel:
                alarms = alarms_as_last_told(alarms, shared.file, self.log)
            recorder = self._create_history_recorder(config, journal, transport, turn)
            told = create_all_listeners(config, self._board, self.clock, self.log, self.journal(config), as_leader)
            told += (
                *create_routine_listeners(remote, journal, self.holder, self.clock, self.log, alarms.values()),
                ConfigChangeAlarm(written),
                recorder,
            )
            if self._is_on_node(config) and self.describe is not None and section.policy != "off":
                shown = {one.name for one in PROBES if not one.slow}
                asked = [one for one in told if isinstance(one, ProbeAlarms) and one.name in shown]
                told += (VerdictPublisher(config, observer.request_look, self.describe, asked),)
            supervisor = Supervisor(
                config,
                remote,
                journal,
                observer,
                told,
                self.holder,
                self.clock,
                listener_failure_logger(self.log, name),
                history,
                alarms=alarms,
                outage_since=recorder.outage_since,
            )
            await run_and_disconnect_if_stuck(supervisor.run, transport)

    def _create_history_recorder(
        self, config: Config, journal: Journal, transport: Transport, turn: LeadBeginning
    ) -> HistoryRecorder:
        log = self.log.bind(cluster=config.cluster.name)
        recorder = HistoryRecorder(config, journal, transport, self.clock, log, seen_as_standby=turn.seen_as_standby)
        self._board.histories[config.cluster.name] = recorder.recent
        return recorder

    async def _complete_config_from_nodes(self, config: Config, transport: Transport, group: TaskGroup) -> Config:
        """Complete the configuration with the values that it leaves to the nodes. Retries until one of them answers."""
        while True:
            try:
                completed = await survey_and_complete_config(config, transport)
            except RefusedError as error:
                self.log.warning("waiting_for_nodes", cluster=config.cluster.name, seen=error.refused.evidence)
                self._report_cluster_unwatched(config, error.refused.evidence, group)
                await anyio.sleep(RETRY_SECONDS)
            else:
                return completed

    def _restart_http_if_changed(self, group: TaskGroup) -> None:
        """Serve the page, /metrics, /healthz and /readyz of all clusters, as `config_of_page` says."""
        first = config_of_page(
            list(self._configs.values()), [one for one in load_each(self.paths) if one not in self._configs]
        )
        wanted = (first.supervise.listen, first.supervise.page, first.path) if first is not None else None
        if wanted != self._listens:
            if first is not None and (differing := files_with_other_passwords(list(self._configs.values()))):
                seen = f"{' and '.join(differing)} have different passwords for the one page"
                self.log.warning("page_closed", seen=seen, remedy="name the same `token_file` in each")
            if self._pages is not None:
                self._pages.cancel()
            self._listens, self._pages = wanted, anyio.CancelScope()
            if first is not None:
                group.start_soon(self._run_http_server, first, self._pages)

    async def _run_http_server(self, config: Config, until: anyio.CancelScope) -> None:
        from orchestrator.supervisor.listeners.http_server import HttpServer
        from orchestrator.web import PageAccessGuard, StatusWebSite

        doorman = PageAccessGuard.from_config(config)
        with until:
            site = StatusWebSite(self._board, self.clock, doorman)
            await HttpServer(
                config.supervise.listen, self._board, self.clock, self.log, site, doorman.tls_context_factory
            ).run()


def config_of_page(configs: Sequence[Config], unread: Sequence[Path] = ()) -> Config | None:
    """Return the configuration by which the one page of all clusters is served; None if none has an address. A file
    with a password comes first, so that another file in the folder cannot open the page. `unread`: the files
    with mistakes. If one of them may have the password, or two files have different ones, the page is shown to nobody."""
    address = next((one.supervise.listen for one in configs if one.supervise.listen), "")
    if not address:
        return None
    chosen = max(configs, key=lambda one: (bool(one.supervise.page.token_file), bool(one.supervise.page.certificate)))
    page = chosen.supervise.page
    if (not page.token_file and any(map(_may_have_password, unread))) or files_with_other_passwords(configs):
        page = evolve(page, token_file=os.devnull)
    return evolve(chosen, supervise=evolve(chosen.supervise, listen=chosen.supervise.listen or address, page=page))


def files_with_other_passwords(configs: Sequence[Config]) -> list[str]:
    """Return the configurations with a password for the page, if they have different ones. One login shows all pairs."""
    named = {
        str(one.path): one.resolve_path(one.supervise.page.token_file)
        for one in configs
        if one.supervise.page.token_file
    }
    try:
        return sorted(named) if len({file.read_bytes().strip() for file in named.values()}) > 1 else []
    except OSError:
        return sorted(named) if len(set(named.values())) > 1 else []


def _may_have_password(file: Path) -> bool:
    """The mistake may be in the name of that very key, or in the shared settings that have it."""
    try:
        return re.search(rb"(?im)^[^#\n]*(token|page|shared *=)", file.read_bytes()) is not None
    except OSError:
        return True


def freeze_startup_objects() -> None:
    """End of the start: exclude the objects that exist now from garbage collection, because a search through them
    takes 0.2 s."""
    gc.freeze()
    gc.set_threshold(GC_THRESHOLD)


async def collect_garbage_forever() -> None:
    """Collect garbage completely. Otherwise Python keeps up to 2000 freed tuples of each length, and an idle
    supervisor grows by 2 MiB in half an hour."""
    await anyio.sleep(STARTUP_SECONDS)
    freeze_startup_objects()
    while True:
        await anyio.sleep(GC_INTERVAL_SECONDS)
        gc.collect()


async def run_and_disconnect_if_stuck(work: Callable[[], Awaitable[None]], transport: Transport) -> None:
    """Do `work`. If it is cancelled and does not end within FORCE_CLOSE_SECONDS, close the connections. Raises
    what `work` raises."""
    over = anyio.Event()
    failed: list[OrchestrateError] = []

    async def close_transport_if_stuck() -> None:
        try:
            await over.wait()
        finally:
            with anyio.CancelScope(shield=True):
                with anyio.move_on_after(FORCE_CLOSE_SECONDS):
                    await over.wait()
                if not over.is_set():
                    await transport.aclose()

    async with anyio.create_task_group() as group:
        group.start_soon(close_transport_if_stuck)
        try:
            await work()
        except OrchestrateError as error:  # carried out of the group whole
            failed.append(error)
        finally:
            over.set()
    if failed:
        raise failed[0]


def listener_failure_logger(log: Any, cluster: str) -> Callable[[str, Exception], None]:
    """A function that logs the failure of a listener with its traceback."""
    return lambda text, error: log.warning("listener", cluster=cluster, seen=text, exc_info=error)


def create_all_listeners(
    config: Config,
    board: SnapshotBoard,
    clock: Callable[[], float],
    log: Any,
    journal: Path,
    as_leader: WrapAlerts | None = None,
) -> tuple[SnapshotListener, ...]:
    """The listeners that a cluster's configuration asks for. Their files are beside its journal, and named after it."""
    found = create_listeners(config, board, clock, log, journal.with_suffix(".alarms.json"), as_leader)
    if config.supervise.names.backend:
        from orchestrator.supervisor.listeners.dns_updater import DnsUpdater

        found += (DnsUpdater(config, log.bind(cluster=config.cluster.name)),)
    return found


def create_routine_listeners(
    remote: NodeScriptRunner,
    journal: Journal,
    holder: str,
    clock: Callable[[], float],
    log: Any,
    standing: Iterable[Problem] = (),
) -> tuple[SnapshotListener, ...]:
    """Create the leading supervisor's listeners for verifies and probes. `standing`: the alarms of an earlier
    leader."""
    scheduler = VerifyScheduler(remote, journal, holder, clock, log.bind(cluster=remote.config.cluster.name))

    def make_question(facts: ClusterFacts) -> Question:
        return Question(
            remote,
            facts,
            clock(),
            clock=clock,
            may_repair=True,
            read_verifies=scheduler.read_known_verifies,
            journal=journal,
            find_alarms=find_alarms,
            log=log.bind(cluster=remote.config.cluster.name),
        )

    return scheduler, *create_probe_alarms(remote.config, make_question, standing)


def _raise_config_error(_: Path, error: ConfigError) -> None:
    raise error


def load_all_configs(
    paths: tuple[Path, ...], refuse: Callable[[Path, ConfigError], None] = _raise_config_error
) -> dict[Path, Config]:
    """Every configuration, checked; a folder stands for the *.toml in it. `refuse` is called with a bad one, and with
    the second of two of one name. Raises ConfigError if there is no good one."""
    found: dict[Path, Config] = {}
    bad: list[ConfigError] = []
    for path, one in load_each(paths).items():
        if isinstance(one, Config):
            found[path] = one
        else:
            bad.append(one)
            refuse(path, one)
    if not found:
        raise bad[0]
    return found
