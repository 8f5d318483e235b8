"""What a job needs, for tests whose nodes cannot keep its record."""

import time
from types import SimpleNamespace
from unittest.mock import Mock

from orchestrator.run.job import JobSite, RunningJob
from orchestrator.subjects.up_down.invocation import Invocation
from states.model.job import Job, JobKind

HOLDER = "machine:1:1"


def invocation_of(config):
    return Invocation(config, Mock(), Mock(), Mock(), HOLDER, time.time)


def site_of(config, transport):
    return JobSite(SimpleNamespace(config=config, transport=transport), Mock(), Mock(), HOLDER, time.time)


class UnrecordedJob(RunningJob):
    """Follows a table without rules, journal or record."""

    def __init__(self, site, job=None, facts=None, resource="r0"):
        super().__init__(site, job or Job(JobKind.VERSION, HOLDER, "", 0, ""), facts, resource)

    async def take(self, _row, _node, work):
        return await work()

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        return None
