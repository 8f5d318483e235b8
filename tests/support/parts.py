"""One kept part at a time, without a journal, for tests that have no whole pair."""

from types import SimpleNamespace

import anyio
from attrs import evolve

from orchestrator.node_call import call_node, output_of
from orchestrator.probes.kept_part import PartWork
from orchestrator.probes.probe import Question
from orchestrator.subjects.shares import top_folders


def question_for(config, transport, facts, **more):
    return Question(SimpleNamespace(config=config, transport=transport), facts, 0.0, **more)


async def keep(part, config, transport, facts):
    """End each difference. Returns what a look shows afterwards."""
    question = question_for(config, transport, facts)
    for one in (await part.look(question)).differences:
        await part.apply(PartWork(SimpleNamespace(remote=question.remote), facts, one, lambda *_: None))
    return await part.look(evolve(question, after_change=True))


def protect_top_folders(config, transport, node):
    """Returns the problems that are left."""

    async def call(*, mends):
        words = top_folders.top_folders_call(config, mends=mends)
        return output_of(await call_node(transport, node, top_folders.SCRIPT, words))

    assert anyio.run(lambda: call(mends=True)) is not None
    return top_folders.parse_top_folders(config, node, anyio.run(lambda: call(mends=False))).problems
