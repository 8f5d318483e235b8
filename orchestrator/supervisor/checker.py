"""Asks the checks of every service again and again, for a supervisor."""

from __future__ import annotations

from collections.abc import Callable

import anyio
from attrs import define, field

from orchestrator.node.checking import ask
from orchestrator.node.remote import Remote
from orchestrator.probes.checks import is_checked
from states.checks import FAILED_ROUNDS, Cure, Failing, Record, Route, route_of
from states.watch.picture import Picture

EVERY_SECONDS = 3.0
AFTER_A_FAILURE_SECONDS = 1.0


@define(eq=False)
class ServiceChecker:
    """`picture`: the newest one, or None. `busy`: a command or a repair is at work. `clock`: seconds, as the supervisor's history counts
    them. `changed` is called after each round that has found a fault, or has ended one."""

    remote: Remote
    picture: Callable[[], Picture | None]
    busy: Callable[[], bool]
    clock: Callable[[], float]
    changed: Callable[[], None]
    _records: dict[str, Record] = field(factory=dict)

    @property
    def failing(self) -> tuple[Failing, ...]:
        """The faults that have lasted, of services that still run where they were asked."""
        found = (record.failing for record in self._records.values())
        return tuple(one for one in found if one is not None and one.route == self._route(one.route.service))

    async def run(self) -> None:
        """Ask until this is cancelled."""
        async with anyio.create_task_group() as group:
            for name, section in self.remote.config.service.items():
                if is_checked(section):
                    group.start_soon(self._ask_again_and_again, name)

    def _route(self, service: str) -> Route | None:
        picture = self.picture()
        wanted = picture.goal.resources.find(self.remote.config.service[service].resource) if picture is not None else None
        return None if picture is None or wanted is None else route_of(picture.goal, picture.facts, service, wanted)

    async def _ask_again_and_again(self, service: str) -> None:
        record = Record()
        while True:
            await anyio.sleep(AFTER_A_FAILURE_SECONDS if record.failures and record.failing is None else EVERY_SECONDS)
            before, record = record.failing, await self._round(service, record)
            self._records[service] = record
            if record.failing != before:
                self.changed()

    async def _round(self, service: str, record: Record) -> Record:
        picture, route, at = self.picture(), self._route(service), self.clock()
        if picture is None or route is None:
            return record.paused()
        decisive = record.failures == FAILED_ROUNDS - 1 and record.last is not None and record.last.cure is not Cure.MOVE
        found = None if self.busy() else await ask(self.remote, picture.facts, route, patient=decisive)
        if found is None or self.busy():  # a fault that has lasted stays until a round shows that it is gone
            return record if record.failing is not None else record.paused()
        return record.after(found, self.remote.config.service[service].check.grace, at, dark=not picture.facts.node(route.server).reachable)
