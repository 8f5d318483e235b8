"""The client against NUT's own upsd and dummy driver, and against servers that are something else."""

import json
import subprocess
import sys

import anyio
import pytest

from fixtures.lab.system import wait_until
from orchestrator.subjects.ups import nut
from orchestrator.subjects.ups.section import UpsAddress, UpsSection
from states.subjects.ups.facts import Power, UpsReading
from tests.support.containers import started

START = r"""
cd /etc/nut && mkdir -p /run/nut || exit
printf '[rack]\ndriver = dummy-ups\nport = rack.seq\npollinterval = 1\n' >ups.conf
echo 'LISTEN 127.0.0.1 3493' >upsd.conf
printf '[boss]\npassword = secret\nactions = fsd\nupsmon primary\n' >upsd.users
/lib/nut/dummy-ups -a rack -u root && /lib/nut/upsd -u root
"""
CLIENT = """
import anyio, attrs, json, sys
from orchestrator.subjects.ups.nut import read_ups
from orchestrator.subjects.ups.section import UpsSection
for name in sys.stdin:
    print(json.dumps(attrs.astuple(anyio.run(read_ups, UpsSection(name.strip()).address))), flush=True)
"""
FORCE_SHUTDOWN = r"""bash -c 'exec 3<>/dev/tcp/127.0.0.1/3493
printf "USERNAME boss\nPASSWORD secret\nFSD rack\nLOGOUT\n" >&3; cat <&3'"""


@pytest.mark.long
@pytest.mark.timeout(1800)  # on a fresh machine it builds the image
def test_with_upsd(tmp_path):
    with started(tmp_path, ("ups",), flavour="drbd", packages=("nut-server",)) as (server,):
        in_its_network = [*server.argv()[:2], "--net", sys.executable, "-c", CLIENT]
        with subprocess.Popen(in_its_network, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:

            def read(name="rack@127.0.0.1"):
                print(name, file=client.stdin, flush=True)
                flags, *rest = json.loads(client.stdout.readline())
                return UpsReading(tuple(flags), *rest)

            def with_status(status):
                server.write("/etc/nut/rack.seq", f"ups.status: {status}\nbattery.charge: 42\n")
                assert wait_until(lambda: set(read().flags) == set(status.split()), 60, 0.5), read()
                return read()

            assert read().why_silent.startswith("no connection")
            server.write("/etc/nut/rack.seq", "ups.status: OL\n")
            server.run(START, check=True)
            seen = [with_status(one) for one in ("OL", "OB DISCHRG", "OB LB", "OB CAL", "OL CHRG LB")]
            assert [one.is_on_battery for one in seen] == [False, True, True, False, False]
            assert [Power(one).is_running_out for one in seen] == [False, False, True, False, False]
            assert (seen[-1].charge_percent, seen[-1].runtime_seconds) == (42, None)
            server.write("/etc/nut/rack.seq", "ups.status: OB\nbattery.runtime: 470\nbattery.runtime.low: 300\n")
            assert wait_until(lambda: read().is_on_battery and read().seconds_until_low == 170, 60, 0.5), read()
            with_status("OL")
            assert read("other@127.0.0.1").why_silent == "upsd said: ERR UNKNOWN-UPS"
            assert "FSD-SET" in server.run(FORCE_SHUTDOWN).stdout
            assert Power(read()).is_running_out
            assert read().is_forced_off_on_mains
            server.run('kill "$(cat /run/nut/dummy-ups-rack.pid)"', check=True)
            assert wait_until(lambda: read().why_silent.startswith("upsd said: ERR D"), 60, 0.5), read()


@pytest.mark.parametrize("answer", [None, b"", b"x" * 9000, b"SSH-2.0\x1b[2J\n" * 6, b'VAR u ups.status "WAIT"\n' * 6])
def test_any_other_answer_is_silence(answer, monkeypatch):
    monkeypatch.setattr(nut, "LIMIT_SECONDS", 0.5)

    async def serve(stream):
        async with stream:
            if answer is None:
                await anyio.sleep_forever()
            await stream.receive()
            await stream.send(answer)
            await (anyio.sleep_forever() if answer else anyio.lowlevel.checkpoint())

    async def ask():
        async with (
            await anyio.create_tcp_listener(local_host="127.0.0.1") as server,
            anyio.create_task_group() as group,
        ):
            group.start_soon(server.serve, serve)
            port = server.extra(anyio.abc.SocketAttribute.local_port)  # noqa: S610 - no Django
            found = await nut.read_ups(UpsAddress("u", "127.0.0.1", port))
            group.cancel_scope.cancel()
        return found

    found = anyio.run(ask)
    assert (found.flags, bool(found.why_silent), "\x1b" in found.why_silent) == ((), True, False)


@pytest.mark.parametrize(
    ("name", "address"),
    [
        ("rack@nut.example.org", ("rack", "nut.example.org", 3493)),
        ("rack@[2001:db8::1]:9", ("rack", "2001:db8::1", 9)),
        *((name, None) for name in ("rack", "a b@host", "a@host:0", "a@host:70000", "a@host\n", "a@x..y", "")),
    ],
)
def test_the_name(name, address):
    assert (UpsSection(name).address, bool(list(UpsSection(name).problems()))) == (address, address is None)
