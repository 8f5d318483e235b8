"""`orchestrate supervise` as a process: one supervisor for each cluster, signals, and messages to systemd.

SIGTERM and SIGINT end it within a second. SIGHUP reads every cluster.toml again. If a file has a mistake, that is
logged and the old one stays in force.
"""

from __future__ import annotations

import gc
import math
import signal
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.adopt.ask import whole
from orchestrator.config import Config, load
from orchestrator.config.supervise import PageSection
from orchestrator.errors import ConfigError, LeaseHeldError, OrchestrateError, RefusedError
from orchestrator.node.lease import who_we_are
from orchestrator.node.remote import Remote
from orchestrator.run.journal import Journal, close_open, newest
from orchestrator.run.verified import Verifications
from orchestrator.supervisor import systemd
from orchestrator.supervisor.observe.lock import Standby
from orchestrator.supervisor.observe.observer import Observer
from orchestrator.supervisor.observe.turns import Turns
from orchestrator.supervisor.on_disk import COMPARE_SECONDS, FileOnDisk
from orchestrator.supervisor.supervisor import Supervisor, alarms_from_journal, marks_of, remembered
from orchestrator.supervisor.tell.compared import VerifyAlarms
from orchestrator.supervisor.tell.listener import Listener
from orchestrator.supervisor.tell.metrics import Board
from orchestrator.supervisor.unwatched import Unwatched, not_watched, readable_part
from orchestrator.transport import Transport
from states.alarm import Severity
from states.goal import Direction, Ledger
from states.remedy import Advice, ByHand, Task
from states.supervision import reload_advice

KEPT = "correct the file, then send SIGHUP. Until then the old configuration stays in use"
"""What to do about a mistake in a file that was valid before."""
AGAIN = 10.0
"""Seconds until a cluster that could not be supervised is tried again."""
STARTED, TIDY = 60.0, 300.0
"""Seconds until everything is loaded, and between two garbage collections. Each collection takes less than a
millisecond."""
SELDOM = 5000
"""New containers after which Python collects garbage by itself. With its default of 700, many answers came 0.5 ms
later."""
CLOSE = 0.2
"""Seconds that closing the connections may take."""
HANG_UP = 0.75
"""Seconds after SIGTERM until connections are closed even if something still waits for a node."""


@define(eq=False)
class Service:
    """`paths`: cluster.toml files. `transport`, `journal`: how a cluster's nodes are reached, and where its journal is. `holder`: this
    process, as leases name it. `clock`: seconds since the epoch. `log`: a structlog logger. `standby`: do not end when other
    supervisors watch every cluster."""

    paths: tuple[Path, ...]
    transport: Callable[[Config], Transport]
    journal: Callable[[Config], Path]
    holder: str
    clock: Callable[[], float]
    log: Any
    standby: bool = False
    _configs: dict[Path, Config] = field(factory=dict)
    _scopes: dict[Path, anyio.CancelScope] = field(factory=dict)
    _board: Board = field(factory=Board)
    _turns: Turns = field(factory=Turns)
    _ended: dict[Path, OrchestrateError] = field(factory=dict)
    _listens: tuple[str, PageSection, Path] | None = None
    _pages: anyio.CancelScope | None = None
    _broke_at: dict[Path, float] = field(factory=dict)
    _standbys: dict[Path, Standby] = field(factory=dict)
    _unwatched: Unwatched = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._unwatched = Unwatched(self._board, self.journal, self.clock, self.log)

    async def run(self) -> None:
        """Supervise until SIGTERM. An error in one cluster does not end the others. If no cluster is left, the last error is raised:
        ConfigError, JournalError, or LeaseHeldError if another supervisor watches."""
        try:
            self._configs = read_all(self.paths, self._refuse)
        except ConfigError:
            async with anyio.create_task_group() as group:
                await self._end(group)
            raise
        async with anyio.create_task_group() as group:
            self._name_the_refused()
            group.start_soon(self._look_for_unwatched, group)
            await group.start(self._signals, group)
            group.start_soon(systemd.watchdog)
            group.start_soon(tidy)
            self._serve_pages(group)
            for path in self._configs:
                self._start(path, group)
            systemd.ready(self._status())
        systemd.notify("STOPPING=1")
        if self._ended and self._ended.keys() == self._configs.keys():
            raise list(self._ended.values())[-1]

    async def _end(self, group: TaskGroup) -> None:
        """No cluster is left. Say so while this process still can."""
        self._name_the_refused()
        self._unwatched.publish(self._configs.values(), group)
        await self._unwatched.deliver()
        group.cancel_scope.cancel()

    def _name_the_refused(self) -> None:
        """Give each refused file its cluster's name, if that can be read and is not taken. Else it keeps the file's name."""
        taken = {config.cluster.name for config in self._configs.values()}
        for path, one in self._unwatched.blind.items():
            if path not in self._configs:
                name = one.config.cluster.name if one.config is not None and one.config.cluster.name not in taken else path.name
                name = str(path) if name in taken else name
                self._unwatched.blind[path] = not_watched(name, one.alarm.evidence, one.alarm.advice, one.config, one.alarm.severity)
                taken.add(name)

    async def _look_for_unwatched(self, group: TaskGroup) -> None:
        """Tell of files that nobody watches, also new ones in a folder, and take that back when they are watched or gone."""
        blind = self._unwatched.blind
        while True:
            there = {one for path in self.paths for one in (path.glob("*.toml") if path.is_dir() else (path,))}
            for path in there - self._configs.keys() - blind.keys():
                if path.exists():
                    blind[path] = not_watched(path.name, f"{path} was added after the supervisor had read its files", reload_advice(),
                                              None, Severity.WARNING)
            for path, standby in self._standbys.items():
                if standby.is_cut_off and path in self._configs:
                    self._broke_off(self._configs[path], "this standby reaches no node, and cannot tell whether another one watches", group)
            for path in [path for path in blind if self._is_watched(path) or path not in there | self._configs.keys()]:
                del blind[path]
            self._unwatched.publish(self._configs.values(), group)
            await anyio.sleep(COMPARE_SECONDS)

    def _is_watched(self, path: Path) -> bool:
        """True if the cluster has a picture, and its supervision has lasted longer than a fault that comes at every start lets it."""
        name = self._configs[path].cluster.name if path in self._configs else ""
        seen = self._board.shown.get(name) is not None or name in self._board.standing_by
        return seen and anyio.current_time() - self._broke_at.get(path, -math.inf) > 2 * AGAIN

    def _status(self) -> str:
        return f"supervising {', '.join(config.cluster.name for config in self._configs.values())}"

    # -- signals -----------------------------------------------------------------------------------------------------------

    async def _signals(self, group: TaskGroup, *, task_status: anyio.abc.TaskStatus[None]) -> None:
        with anyio.open_signal_receiver(signal.SIGTERM, signal.SIGINT, signal.SIGHUP) as signals:
            task_status.started()
            async for number in signals:
                if number == signal.SIGHUP:
                    self._read_again(group)
                else:
                    self.log.info("ending", signal=signal.Signals(number).name)
                    systemd.notify("STOPPING=1")
                    group.cancel_scope.cancel()

    def _refuse(self, path: Path, error: ConfigError) -> None:
        remedy = KEPT if path in self._configs else "correct the file, then send SIGHUP or restart the supervisor"
        self.log.warning("config_refused", file=str(path), seen=str(error), remedy=remedy)
        if path not in self._configs:
            advice = reload_advice(reason="correct the file")
            self._unwatched.blind[path] = not_watched(path.name, " ".join(str(error).split()), advice, readable_part(path))

    def _read_again(self, group: TaskGroup) -> None:
        """Read every file again. Restart clusters whose file has changed, start new ones, and drop those whose file was removed. A file
        with
        a mistake changes nothing."""
        systemd.reloading()
        bad: set[Path] = set()

        def refuse(path: Path, error: ConfigError) -> None:
            if path.exists() or path not in self._configs:  # else it has gone, and its cluster is left
                bad.add(path)
                self._refuse(path, error)

        try:
            found = read_all(self.paths, refuse)
        except ConfigError as error:
            if not bad:  # else it was said of each
                self.log.warning("config_refused", seen=str(error), remedy=KEPT)
            found, bad = {}, {*self._configs}
        for path in self._configs.keys() - found.keys() - bad:
            self.log.info("config_gone", file=str(path), cluster=self._configs.pop(path).cluster.name)
            self._scopes[path].cancel()
        for path, new in found.items():
            old = self._configs.get(path)
            self.log.info("config_read", file=str(path), changed=new != old)
            self._configs[path] = new
            if old is None:
                self._unwatched.blind.pop(path, None)
            if old is None and path not in self._scopes:  # one that was left and is still ending goes on with it
                self._start(path, group)
            elif new != old:
                self._scopes[path].cancel()  # it is begun again with the new one
        self._name_the_refused()
        self._unwatched.publish(self._configs.values(), group)
        self._serve_pages(group)
        systemd.ready(self._status())

    # -- clusters ----------------------------------------------------------------------------------------------------------

    def _start(self, path: Path, group: TaskGroup) -> None:
        self._scopes[path] = anyio.CancelScope()  # there from now on: a signal may come before the task has begun
        group.start_soon(self._cluster, path, group)

    async def _cluster(self, path: Path, group: TaskGroup) -> None:
        """Supervise one cluster until its configuration is removed, and restart that whenever the configuration changes."""
        while path in self._configs:
            config = self._configs[path]
            with anyio.CancelScope() as self._scopes[path]:
                try:
                    await self._supervise(config, group)
                except OrchestrateError as error:
                    self.log.warning("ended", cluster=config.cluster.name, seen=str(error))
                    self._broke_off(config, str(error), group)
                    await self._end_if_last(path, error, group)
                    await anyio.sleep(AGAIN)
                except Exception as error:  # a bug met in one cluster ends no other's supervision
                    self.log.warning("broke_off", cluster=config.cluster.name, seen=f"{type(error).__name__}: {error}", exc_info=error)
                    self._broke_off(config, f"a bug in orchestrate ({type(error).__name__}); the supervisor's log has more", group)
                    await anyio.sleep(AGAIN)
            self._ended.pop(path, None)
            if self._configs.get(path) is not config:
                self._board.forget(config.cluster.name)
            await anyio.lowlevel.checkpoint()
        del self._scopes[path]

    async def _end_if_last(self, path: Path, error: OrchestrateError, group: TaskGroup) -> None:
        self._ended[path] = error
        if self._ended.keys() >= self._configs.keys():
            await self._end(group)

    def _broke_off(self, config: Config, why: str, group: TaskGroup) -> None:
        """Say everywhere that the cluster is not watched."""
        advice = Advice(first=Task(ByHand.REPAIR_NODE, f"remove that cause; the supervisor tries again every {AGAIN:.0f} s"))
        self._board.show(config.cluster.name, None)
        self._broke_at[config.path] = anyio.current_time()
        self._unwatched.blind[config.path] = not_watched(config.cluster.name, " ".join(why.split()), advice, config)
        self._unwatched.publish(self._configs.values(), group)

    async def _supervise(self, written: Config, group: TaskGroup) -> None:
        """Watch a cluster, and stand by whenever another supervisor does."""
        transport, silent = self.transport(written), dict[str, str]()
        try:
            config = await self._whole(written, transport, group)
            while True:
                try:
                    return await self._watch(config, written, transport, silent)
                except LeaseHeldError as error:
                    silent = await self._stand_by(config, transport, error, group)
        finally:
            with anyio.CancelScope(shield=True), anyio.move_on_after(CLOSE):
                await transport.aclose()

    async def _stand_by(self, config: Config, transport: Transport, error: LeaseHeldError, group: TaskGroup) -> dict[str, str]:
        """Wait until the other supervisor has ended or vanished. Returns the nodes that do not answer, and why."""
        name, other = config.cluster.name, str(error).partition("\n")[0]
        if not self.standby:
            self.log.warning("ended", cluster=name, seen=str(error))
            await self._end_if_last(config.path, error, group)
            await anyio.lowlevel.checkpoint()
        self.log.info("standing_by", cluster=name, seen=other)
        self._board.standing_by[name] = f"{other} This supervisor stands by."
        self._board.show(name, None)
        self._standbys[config.path] = Standby(transport, config.names)
        try:
            silent = await self._standbys[config.path].wait()
        finally:
            del self._board.standing_by[name], self._standbys[config.path]
        self._ended.pop(config.path, None)
        self.log.info("taking_over", cluster=name)
        return silent

    async def _watch(self, config: Config, written: Config, transport: Transport, silent: dict[str, str]) -> None:
        name, section = config.cluster.name, config.supervise
        with Journal(self.journal(config), self.clock) as journal:
            for intent in close_open(journal):
                self.log.info("left_open", cluster=name, step=intent.key, node=intent.node, why="an earlier run ended before it knew")
            history = remembered(journal.past, self.clock(), section.flaps, section.flap_window)
            ledger = Ledger(newest=newest(journal.past))
            marks, alarms = marks_of(journal.past), alarms_from_journal(journal.past)
            journal.forget()
            remote = Remote(config, transport, anyio.current_time, who=who_we_are("supervise", self.clock()))
            observer = Observer(remote, config.goal(Direction.UP), self.clock, self.holder, ledger=ledger, marks=marks, silent=silent,
                                write=lambda **record: journal.write({"run": "supervise", **record}, note=True), turns=self._turns)
            told = listeners(config, self._board, self.clock, self.log, self.journal(config))
            told += (VerifyAlarms(Verifications(self.journal(config)), tuple(config.resource)), FileOnDisk(written))
            supervisor = Supervisor(config, remote, journal, observer, told, self.holder, self.clock, bugs(self.log, name), history,
                                    alarms=alarms)
            await until_hung_up(supervisor.run, transport)

    async def _whole(self, config: Config, transport: Transport, group: TaskGroup) -> Config:
        """The configuration with what it leaves to the nodes, as soon as one of them answers."""
        while True:
            try:
                return await whole(config, transport)
            except RefusedError as error:
                self.log.warning("waiting_for_nodes", cluster=config.cluster.name, seen=error.refused.evidence)
                self._broke_off(config, error.refused.evidence, group)
                await anyio.sleep(AGAIN)

    def _serve_pages(self, group: TaskGroup) -> None:
        """Serve the page, /metrics, /healthz and /readyz of all clusters, as the first cluster that has an address says."""
        first = next((config for config in self._configs.values() if config.supervise.listen), None)
        wanted = (first.supervise.listen, first.supervise.page, first.path) if first is not None else None
        if wanted != self._listens:
            if self._pages is not None:
                self._pages.cancel()
            self._listens, self._pages = wanted, anyio.CancelScope()
            if first is not None:
                group.start_soon(self._answer, first, self._pages)

    async def _answer(self, config: Config, until: anyio.CancelScope) -> None:
        from orchestrator.supervisor.tell.http import Pages
        from orchestrator.web import Doorman, WebSite

        doorman = Doorman.of(config)
        with until:
            site = WebSite(self._board, self.clock, doorman)
            await Pages(config.supervise.listen, self._board, self.clock, self.log, site, doorman.tls).run()


def settle() -> None:
    """End of the start: exclude the objects that exist now from garbage collection, because a search through them
    takes 0.2 s."""
    gc.freeze()
    gc.set_threshold(SELDOM)


async def tidy() -> None:
    """Collect garbage completely. Otherwise Python keeps up to 2000 freed tuples of each length, and an idle
    supervisor grows by 2 MiB in half an hour."""
    await anyio.sleep(STARTED)
    settle()
    while True:
        await anyio.sleep(TIDY)
        gc.collect()


async def until_hung_up(work: Callable[[], Awaitable[None]], transport: Transport) -> None:
    """Do `work`. If it is cancelled and does not end within HANG_UP seconds, close the connections. Raises what `work` raises."""
    over = anyio.Event()
    failed: list[OrchestrateError] = []

    async def hang_up() -> None:
        try:
            await over.wait()
        finally:
            with anyio.CancelScope(shield=True):
                with anyio.move_on_after(HANG_UP):
                    await over.wait()
                if not over.is_set():
                    await transport.aclose()

    async with anyio.create_task_group() as group:
        group.start_soon(hang_up)
        try:
            await work()
        except OrchestrateError as error:  # carried out of the group whole
            failed.append(error)
        finally:
            over.set()
    if failed:
        raise failed[0]


def bugs(log: Any, cluster: str) -> Callable[[str, Exception], None]:
    """A function that logs the failure of a listener with its traceback."""
    return lambda text, error: log.warning("listener", cluster=cluster, seen=text, exc_info=error)


def listeners(config: Config, board: Board, clock: Callable[[], float], log: Any, journal: Path) -> tuple[Listener, ...]:
    """The listeners that a cluster's configuration asks for. Their files are beside its journal, and named after it."""
    from orchestrator.supervisor.tell.tellers import tellers

    found = tellers(config, board, clock, log, journal.with_suffix(".alarms.json"))
    if config.supervise.names.backend:
        from orchestrator.supervisor.tell.names import Names

        found += (Names(config, log.bind(cluster=config.cluster.name)),)
    return found


def _raise(_: Path, error: ConfigError) -> None:
    raise error


def read_all(paths: tuple[Path, ...], refuse: Callable[[Path, ConfigError], None] = _raise) -> dict[Path, Config]:
    """Every configuration, checked; a folder stands for the *.toml in it. `refuse` is called with a bad one, and with the second of two of
    one name. Raises ConfigError if there is no good one."""
    files: list[Path] = []
    for path in paths:
        inside = sorted(path.glob("*.toml")) if path.is_dir() else [path]
        if not inside:
            raise ConfigError(f"{path}: the folder has no *.toml")
        files += [one for one in inside if one not in files]
    found: dict[Path, Config] = {}
    bad: list[ConfigError] = []
    for path in files:
        try:
            found[path] = _another(path, found)
        except ConfigError as error:
            bad.append(error)
            refuse(path, error)
    if not found:
        raise bad[0]
    return found


def _another(path: Path, known: dict[Path, Config]) -> Config:
    config = load(path)
    for other, one in known.items():
        if one.cluster.name == config.cluster.name:
            raise ConfigError(f"{path}: cluster.name: {config.cluster.name!r} is also the name in {other}")
    return config
