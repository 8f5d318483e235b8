"""What the tests of pairs that somebody else has made share."""

from __future__ import annotations

from fixtures.obedient.starts import starts

DISK = "/dev/vg0/data"


def walk_after(start, act, source):
    """`act` has the terminal first, and then the administrator."""

    async def read(terminal):
        if not terminal.count:
            await act(terminal, lambda *words: terminal.type("-c", str(terminal.file), *words))
        return await source(terminal)

    return next(one for one in starts() if one.name == start).walk(0, read)
