"""The real daemons of a pair: whether clients get in, who is named for a deletion, and a link that loses packets."""

from __future__ import annotations

import json

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import where_both_serve, where_one_serves
from tests.lab.office import until
from tests.lab.ransomware_support import add_bob, mount_as_bob
from tests.lab.versions_support import run_well, serving, take

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
LOGIN = f"{day.USER}%{day.PASSWORD}"
EXPORTS = "".join(f'\n[export.{name}]\nwrite = ["10.99.0.0/24"]\n' for name in ("work", "spare"))


@pytest.fixture(scope="module")
def pair(finished):
    finished.apply(EXPORTS)
    return finished


def standby(pair):
    return N2 if serving(pair) == N1 else N1


def bind_to(pair, node, interfaces):
    lines = f"[global]\\nbind interfaces only = yes\\ninterfaces = {interfaces}"
    pair.lab.run(node, f"sed -i -e '/^\\(bind \\)\\?interfaces/d' -e '1i {lines}' /etc/samba/smb.conf", check=True)


def hide_share_at(pair, node, address):
    """Only the real smbd reads this file, because only a client of that address makes it."""
    script = f"""printf '[files]\\navailable = no\\n[global]\\n' >/etc/samba/{address}.conf
        sed -i '1i [global]\\ninclude = /etc/samba/%i.conf' /etc/samba/smb.conf && sync"""
    pair.lab.run(node, script, check=True)


def lets_in(pair, address):
    client = N2 if holder_of(pair, address) == N1 else N1
    return "blocks available" in pair.sh(client, f"smbclient //{address}/files -U {LOGIN} -c ls")


def text_of(said):
    return " ".join(f"{said.out} {said.err}".split())


def holder_of(pair, address):
    return next(node for node, said in pair.both(f"ip -o addr show to {address}").items() if said.strip())


def assert_lost_export_is_an_outage(pair, *, awaits_supervisor):
    node, words = holder_of(pair, "10.99.0.50"), "the export work refuses every client"
    assert "refuses" not in text_of(pair.run("status"))
    pair.lab.run(node, "exportfs -u 10.99.0.0/24:/srv/files/work", check=True)
    print(said := pair.run("status"))
    assert (said.out.lower().startswith(words), "export spare" in text_of(said)) == (True, False)
    if awaits_supervisor:
        until(lambda: words in "".join(pair.both("journalctl -u 'orchestrate*'").values()), "a supervisor's alarm")
    pair.lab.run(node, "exportfs -r", check=True)
    until(lambda: words not in text_of(pair.run("status")), "the export opens again")


@where_one_serves
def test_a_move_is_refused_or_ends_with_clients_that_get_in(pair):
    first, second = serving(pair), standby(pair)
    bind_to(pair, second, "lo eth7")
    refused = pair.run("move", "files")
    print(refused)
    assert (bool(refused.code), "would not listen at 10.99.0.50" in text_of(refused), serving(pair)) == (
        True,
        True,
        first,
    )
    for node in (first, second):
        bind_to(pair, node, "lo vec0")
    for target in (second, first):
        print(run_well(pair, "move", "files"))
        assert (serving(pair), lets_in(pair, "10.99.0.50")) == (target, True)


@where_one_serves
def test_a_move_is_undone_if_the_real_smbd_refuses_afterwards(pair):
    first, second = serving(pair), standby(pair)
    hide_share_at(pair, second, "10.99.0.50")
    print(said := pair.run("move", "files", timeout=600))
    pair.lab.run(second, "rm /etc/samba/10.99.0.50.conf", check=True)
    assert (bool(said.code), "NT_STATUS_BAD_NETWORK_NAME" in text_of(said)) == (True, True)
    assert (serving(pair), lets_in(pair, "10.99.0.50")) == (first, True)


@where_one_serves
def test_speed_names_lost_packets(pair):
    def limits():
        (mount,) = json.loads(run_well(pair, "speed", "--json"))["mounts"]
        print(found := [(mount[load]["seen"], mount[load]["packets"]) for load in ("small", "large")])
        return ["were lost" in seen for seen, _ in found]

    assert limits() == [False, False]
    pair.lab.slow(serving(pair), loss="2%")
    try:
        assert limits() == [True, True]
    finally:
        pair.lab.heal()


@where_one_serves
def test_the_deleter_of_an_open_file_is_named_and_so_is_its_version(pair):
    def deleters():
        return [one["user"] for one in pair.run("audit", "files/shared", "--deleted", "--json").json()["events"]]

    add_bob(pair)
    assert mount_as_bob(pair)
    pair.lab.run(CLIENT, "echo text >/mnt/shared && sync", check=True)
    take(pair)
    listed = run_well(pair, "versions", "list", "files/shared")
    print(listed)
    assert ", and now 5 bytes" in " ".join(listed.split())
    pair.lab.run(CLIENT, "exec 3</mnt/shared && rm /bob/shared", check=True)
    until(deleters, "the deletion is in the log")
    assert deleters() == ["bob"]
    print(said := run_well(pair, "audit", "files/shared", "--deleted"))
    assert "versions restore files/shared" in said


@where_one_serves
def test_a_supervisor_finds_an_export_that_no_client_can_mount(pair):
    assert_lost_export_is_an_outage(pair, awaits_supervisor=True)


@where_both_serve
def test_a_move_of_addresses_fails_if_their_clients_are_refused(pair):
    address = "10.99.0.51"
    assert_lost_export_is_an_outage(pair, awaits_supervisor=False)
    giver = holder_of(pair, address)
    taker = N2 if giver == N1 else N1
    hide_share_at(pair, taker, address)
    print(said := pair.run("move", "--from", giver, timeout=600))
    assert (bool(said.code), f"at {address}, a client gets NT_STATUS_BAD_NETWORK_NAME" in text_of(said)) == (True, True)
    assert (lets_in(pair, address), pair.run("status", "--json").json()["served"]["answer"]) == (False, "partly")
    print(run_well(pair, "move", "--back"))
    assert lets_in(pair, address)
