"""A client of NUT's upsd (RFC 9271). It only reads, which needs no login."""

from __future__ import annotations

import re
from collections.abc import Sequence

import anyio
from anyio.streams.buffered import BufferedByteReceiveStream

from orchestrator.subjects.ups.section import UpsAddress
from orchestrator.text.sanitize import decode_and_sanitize
from states.subjects.ups.facts import UpsReading

LIMIT_SECONDS, LONGEST_LINE_BYTES = 4.0, 4096
VARIABLES = (
    "ups.status",
    "battery.charge",
    "battery.runtime",
    "battery.charge.low",
    "battery.runtime.low",
    "ups.alarm",
)


async def read_ups(address: UpsAddress) -> UpsReading:
    """Ask the UPS. Raises nothing that a network or a server can cause."""
    try:
        with anyio.fail_after(LIMIT_SECONDS):
            async with await anyio.connect_tcp(address.host, address.port) as stream:
                lines, said = BufferedByteReceiveStream(stream), []
                for name in VARIABLES:
                    await stream.send(f"GET VAR {address.ups} {name}\n".encode())
                    said.append(decode_and_sanitize(await lines.receive_until(b"\n", LONGEST_LINE_BYTES)))
    except TimeoutError:
        return UpsReading(why_silent=f"no answer within {LIMIT_SECONDS:.0f} s")
    except OSError as error:
        cause = error.__cause__ if isinstance(error.__cause__, OSError) else error
        return UpsReading(why_silent=f"no connection: {cause}")
    except (anyio.IncompleteRead, anyio.DelimiterNotFound, anyio.BrokenResourceError):
        return UpsReading(why_silent="the server has not answered as NUT's upsd does")
    return parse_answers(said)


def parse_answers(said: Sequence[str]) -> UpsReading:
    """Convert upsd's line for each of VARIABLES."""
    status, charge, runtime, low_charge, low_runtime, alarm = map(_value, said)
    if not {"OL", "OB", "FSD"} & set(status.split()):
        return UpsReading(why_silent=f"upsd said: {said[0][:100]}")
    return UpsReading(
        tuple(status.split()),
        _number(charge),
        _number(runtime),
        low_percent=_number(low_charge),
        low_seconds=_number(low_runtime),
        alarm=alarm.strip()[:100] if "ALARM" in status.split() else "",
    )


def _value(line: str) -> str:
    found = re.fullmatch(r'VAR \S+ \S+ "(.*)"\s*', line)
    return found[1] if found else ""


def _number(text: str) -> float | None:
    return float(text) if re.fullmatch(r"[0-9]{1,9}(\.[0-9]+)?", text) else None
