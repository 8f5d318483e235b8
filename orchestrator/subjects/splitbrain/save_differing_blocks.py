"""Blocks that a verify has found: kept as the side has them that is about to be overwritten."""

from __future__ import annotations

import hashlib
import json
import os
from pathlib import Path

import anyio

from orchestrator.durable_files import write_atomically
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.splitbrain import node_commands_for_saving
from orchestrator.subjects.splitbrain.archive import SaveFailedError
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.save_request import SaveRequest
from states.model.usual_errors import way_on


async def save_differing_blocks(
    remote: NodeScriptRunner, request: SaveRequest, blocks: Extents, size: int, into: Path
) -> None:
    """Write the blocks of `request.victim`, which is Down, to `into`, one after the other, and beside it `into`.json:
    which blocks they are, and their sha256 as read twice. `size`: of the device, bytes. Raises RefusedError and
    SaveFailedError."""
    length = blocks.size_bytes(size)
    digest = hashlib.sha256()
    sum_ = await node_commands_for_saving.upload_block_list(remote, request, request.victim, blocks)
    whole = (0, -(-length // node_commands_for_saving.MEBIBYTE))
    try:
        await anyio.Path(into.parent).mkdir(parents=True, exist_ok=True)
        async with await anyio.open_file(into, "wb") as file:
            async with node_commands_for_saving.stream_victim_blocks(
                remote, request, sum_, size, node_commands_for_saving.MEBIBYTE, whole, length
            ) as pulled:
                async for data in pulled:
                    digest.update(data)
                    await file.write(data)
            node_commands_for_saving.stdout_or_raise(
                pulled.outcome, f"reading the blocks of {request.volume_name} on {request.victim}"
            )
            await file.flush()
            await anyio.to_thread.run_sync(os.fsync, file.wrapped.fileno())
    except OSError as error:
        raise SaveFailedError(
            f"saving into {into}: {error}; nothing was overwritten\n  next: "
            f"{way_on(str(error), 'make that folder writable')}, then type the same "
            "command again. `orchestrate up` would overwrite the blocks"
        ) from error
    far = await node_commands_for_saving.hash_blocks(remote, request, request.victim, blocks, size, lambda _: None)
    if far != digest.hexdigest():
        twice = f"a second read of the blocks gave sha256 {far}, the first {digest.hexdigest()}"
        raise SaveFailedError(f"{request.victim}: {twice}; nothing was overwritten")
    await node_commands_for_saving.check_victim_down_and_tidy(remote, request)
    about = {
        "resource": request.resource,
        "node": request.victim,
        "runs": [list(run) for run in blocks.runs],
        "sha256": far,
    }
    await anyio.to_thread.run_sync(
        write_atomically, into.with_name(f"{into.name}.json"), (json.dumps(about, indent=1) + "\n").encode()
    )
