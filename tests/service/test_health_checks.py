"""Service checks: the real script between two network namespaces, what a supervisor makes of its rounds, and the
section's mistakes."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time

import pytest
from attrs import evolve

from orchestrator.config.section_introspection import numbers_out_of_range
from orchestrator.subjects.service import health_checks
from orchestrator.subjects.service.section import CheckSection, ServiceSection, check_section_problems
from states.model.service_checks import (
    FAILED_ROUNDS_LIMIT,
    CheckHistory,
    CheckOutcome,
    CheckReply,
    CheckRound,
    CheckRoute,
    RepairAction,
)
from states.model.state_enums import Layer

ADDRESS, ROUTER, ROUTE = "10.99.0.50", "10.99.0.1", CheckRoute("files", "r0", "nas01", "nas02")
SERVER = """
import http.server, socket
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if (self.path, self.headers["Host"]) == ("/a%20b?k=$(x)'", "files.example") else 503)
        self.end_headers()
deaf = socket.create_server(("", 445))
web = http.server.HTTPServer(("", 80), Page)
print(flush=True)
web.serve_forever()
"""


def ip(*words):
    subprocess.run(["ip", *words], check=True, timeout=30)


@pytest.fixture
def network():
    """The namespace that asks, and the one with the address, the router and a server."""
    if os.geteuid() != 0 or not all(map(shutil.which, ("ip", "ping", "bash"))):
        pytest.skip("it needs root, ip, ping and bash")
    asker, server = (f"checks-{name}-{os.getpid()}-{time.monotonic_ns()}" for name in "as")
    try:
        ip("netns", "add", asker)
        ip("netns", "add", server)
        ip("-n", asker, "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", server)
        for space, address in ((asker, "10.99.0.12"), (server, ROUTER), (server, ADDRESS)):
            ip("-n", space, "addr", "add", f"{address}/24", "dev", "eth0")
            ip("-n", space, "link", "set", "eth0", "up")
        ip("-n", asker, "route", "add", "default", "via", ROUTER)
        yield asker, server
    finally:
        for space in (asker, server):
            subprocess.run(["ip", "netns", "del", space], check=False, timeout=30)


def asked(space, units=(), **keys):
    section = ServiceSection("r0", "/srv", f"{ADDRESS}/24", list(units), check=CheckSection(timeout=3, **keys))
    done = subprocess.run(
        ["ip", "netns", "exec", space, "sh", "-c", health_checks.health_check_script(section)],
        capture_output=True,
        text=True,
        timeout=90,
        check=True,
    )
    return health_checks.parse_health_check_round(done.stdout, section, ROUTE)


def test_each_kind_of_check_is_asked_at_the_address(network):
    asker, server = network
    with subprocess.Popen(
        ["ip", "netns", "exec", server, sys.executable, "-c", SERVER], stdout=subprocess.PIPE
    ) as process:
        try:
            process.stdout.readline()
            found = asked(
                asker,
                ["smbd"],
                ports=[80, 81],
                urls=["http://files.example/a%20b?k=$(x)'", "http://files.example"],
                commands=[f'[ "$ADDRESS" = {ADDRESS} ]', "echo no; exit 3", "no-such-program"],
            )
        finally:
            process.kill()
    assert [one.heard for one in found.replies] == [
        CheckOutcome.PASSED,
        CheckOutcome.REFUSED,
        CheckOutcome.HUNG,
        CheckOutcome.PASSED,
        CheckOutcome.REFUSED,
        CheckOutcome.PASSED,
        CheckOutcome.FAILED,
        CheckOutcome.NOT_ASKED,
    ]
    assert (found.replies[4].said, found.replies[6].said) == ("answers with status 503", "ended with 3: no")
    assert "k=" not in found.replies[3].check


@pytest.mark.skipif(not shutil.which("openssl"), reason="it needs openssl")
def test_https_needs_no_valid_certificate(network, tmp_path):
    asker, server = network
    key, certificate = tmp_path / "key", tmp_path / "certificate"
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-subj",
            "/CN=other",
            "-keyout",
            key,
            "-out",
            certificate,
        ],
        check=True,
        capture_output=True,
        timeout=60,
    )
    words = [
        "ip",
        "netns",
        "exec",
        server,
        "openssl",
        "s_server",
        "-www",
        "-accept",
        "443",
        "-key",
        key,
        "-cert",
        certificate,
    ]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            assert any("ACCEPT" in line for line in process.stdout)
            found = asked(asker, urls=["https://files.example/", "http://files.example:443/"])
        finally:
            process.kill()
    assert [one.heard for one in found.replies] == [CheckOutcome.PASSED, CheckOutcome.REFUSED]


def test_a_silent_address_is_told_from_a_node_that_is_cut_off(network):
    asker, server = network
    assert asked(server) is None, "a node does not ask itself"
    ip("-n", server, "addr", "del", f"{ADDRESS}/24", "dev", "eth0")
    found = asked(asker)
    assert (found.address_answered, found.neighbour_answered) == (False, True)
    ip("-n", server, "addr", "del", f"{ROUTER}/24", "dev", "eth0")
    assert not asked(asker).neighbour_answered


def heard(how, *, automatic=False, **more):
    return CheckRound(ROUTE, ADDRESS, (CheckReply("port", how, "fails", automatic),), **{"pinged": True, **more})


def verdict(first, then, rounds=FAILED_ROUNDS_LIMIT):
    record = CheckHistory()
    for at, found in enumerate((*first, *[then] * rounds)):
        record = record.with_round(found, 60, 1000.0 + at, dark=False)
    return record.lasting_fault and (record.lasting_fault.state, record.lasting_fault.cure)


WELL, SILENT = [heard(CheckOutcome.PASSED)], heard(CheckOutcome.SILENT, pinged=False, neighbour_answered=True)


@pytest.mark.parametrize(
    ("first", "then", "expected"),
    [
        (WELL, heard(CheckOutcome.REFUSED), (Layer.FAILED, RepairAction.RESTART)),
        ([], heard(CheckOutcome.REFUSED), (Layer.FAILED, RepairAction.NONE)),
        ([], heard(CheckOutcome.REFUSED, automatic=True), None),
        ([], heard(CheckOutcome.HUNG, automatic=True), (Layer.FAILED, RepairAction.RESTART)),
        (WELL, heard(CheckOutcome.REFUSED, age=0.5), (Layer.STARTING, RepairAction.NONE)),
        (WELL, heard(CheckOutcome.REFUSED, age=30), (Layer.FAILED, RepairAction.RESTART)),
        (WELL, heard(CheckOutcome.NOT_ASKED), (Layer.UNKNOWN, RepairAction.NONE)),
        (WELL, SILENT, (Layer.FAILED, RepairAction.MOVE)),
        ([], SILENT, (Layer.FAILED, RepairAction.NONE)),
        ([], evolve(SILENT, unresolved=True), (Layer.FAILED, RepairAction.MOVE)),
        (WELL, evolve(SILENT, neighbour_answered=False), (Layer.UNKNOWN, RepairAction.NONE)),
    ],
)
def test_only_a_fault_that_lasts_and_is_proved_is_repaired(first, then, expected):
    assert verdict(first, then) == expected
    assert verdict(first, then, FAILED_ROUNDS_LIMIT - 1) is None


def test_rounds_of_a_node_that_was_cut_off_do_not_count_against_the_other_one():
    cut_off = [evolve(SILENT, neighbour_answered=False)] * FAILED_ROUNDS_LIMIT
    assert verdict([*WELL, *cut_off], SILENT, 1) is None


@pytest.mark.parametrize(
    ("keys", "key"),
    [
        ({"ports": [0]}, "ports"),
        ({"urls": ["ftp://a"]}, "urls"),
        ({"urls": ["http://a/b c"]}, "urls"),
        ({"urls": ["http://a:99999"]}, "urls"),
        ({"urls": ["http://a/\\r"]}, "urls"),
        ({"commands": [" "]}, "commands"),
    ],
)
def test_mistakes_name_their_key(keys, key):
    assert [text.partition(":")[0] for text in check_section_problems(CheckSection(**keys), ADDRESS)] == [
        f".check.{key}"
    ]


def test_no_program_of_a_check_gets_its_secret_as_an_argument(network, tmp_path, monkeypatch):
    (tmp_path / "timeout").write_text(f'#!/bin/sh\necho "$*" >>{tmp_path}/words\nexec {shutil.which("timeout")} "$@"\n')
    (tmp_path / "timeout").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    urls = ["http://files.example/?auth=s3same", "https://files.example/?auth=s3same"]
    found = asked(network[0], urls=urls, commands=["cat\nWORD=s3same printenv WORD; exit 1"])
    assert found.replies[-1].said == "ended with 1: s3same"
    words = (tmp_path / "words").read_text()
    assert ("/dev/tcp" in words, "s3same" in words) == (True, False)


@pytest.mark.parametrize("keys", [{"timeout": 0}, {"grace": -1}])
def test_a_time_outside_its_range_names_its_key(keys):
    assert [text.partition(":")[0] for text in numbers_out_of_range(CheckSection(**keys))] == list(keys)
