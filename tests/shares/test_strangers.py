"""What a stranger gets from Debian's Samba, and whom the closing settings must not keep out."""

from __future__ import annotations

import subprocess
import sys

import anyio
import pytest

from orchestrator.config import load
from orchestrator.subjects.shares.strangers import CLOSED_CONF, CLOSED_SAMBA
from tests.support.parts import keep, question_for
from tests.support.stack_cluster import facts_of
from tests.users.pair_support import started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
WORD = "her-word"
END_RPC_WORKERS = """workers() { grep -lE '^(rpcd_|samba-dcerpcd)' /proc/[0-9]*/comm 2>/dev/null | cut -d / -f 3; }
for pid in $(workers); do kill $pid; done
for pid in $(workers); do while grep -qs '^State:.[^Z]' /proc/$pid/status; do sleep 0.1; done; done"""
"""They keep the settings of their start until they have been idle for a minute."""
ASK_FOR_DIRECTORY_LEASES = """
import uuid
from smbprotocol.connection import Capabilities, Connection
connection = Connection(uuid.uuid4(), "127.0.0.1")
connection.client_capabilities |= Capabilities.SMB2_GLOBAL_CAP_DIRECTORY_LEASING | Capabilities.SMB2_GLOBAL_CAP_LEASING
connection.connect()
print(connection.supports_directory_leasing)
"""


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with started_pair(tmp_path_factory.mktemp("strangers")) as made:
        made.serve(made.first)
        made.type("user add anna", WORD)
        yield made


@pytest.fixture
def pair(served):
    before = served.first.read("/etc/samba/smb.conf")
    yield served
    served.first.write("/etc/samba/smb.conf", before)
    served.first.run(f"rm -f {CLOSED_CONF}; chage -E -1 anna", check=True)


def close(pair, own_lines="", *, mends=True):
    """`own_lines` stand before our include. Returns the evidence about the node that serves."""
    conf = pair.first.read("/etc/samba/smb.conf")
    pair.first.write("/etc/samba/smb.conf", conf.replace("[sales]", f"{own_lines}\n[sales]"))
    config = load(pair.path)
    if mends:
        found = anyio.run(keep, CLOSED_SAMBA, config, pair, facts_of(config)).problems
    else:
        found = anyio.run(CLOSED_SAMBA.look, question_for(config, pair, facts_of(config), thorough=True)).problems
    return [one.evidence for one in found if one.about == pair.first.name]


def strangers_learn(pair):
    """Without a name, and with one that is made up."""
    script = (
        "for who in % mallory%x; do smbclient -L 127.0.0.1 -U $who; rpcclient 127.0.0.1 -U $who -c enumdomusers; done"
    )
    said = pair.first.run(script).stdout
    return {word for word in ("described", "anna") if word in said}


def session_of(pair, *options):
    """What smbstatus says of a session and of its share."""
    argv = pair.client("smbclient", "anna", WORD, *options, "-c", "notify watched", share="described")
    with subprocess.Popen(argv) as client:
        try:
            return pair.first.run(
                "until smbstatus -S | grep -q ^described; do sleep 0.1; done; smbstatus", timeout=60
            ).stdout
        finally:
            client.kill()
            pair.first.run(
                "smbcontrol smbd kill-client-ip 127.0.0.1; while smbstatus -S | grep -q ^described; do sleep 0.1; done",
                timeout=60,
            )


def test_strangers_learn_nothing_and_users_are_encrypted_or_signed(pair):
    assert close(pair, mends=False) == [f"{CLOSED_CONF} is missing, or does not fit smb.conf or this Samba"]
    assert strangers_learn(pair) == {"described", "anna"}
    assert (close(pair), close(pair, mends=False), strangers_learn(pair)) == ([], [], set())
    assert "AES-128-GCM" in session_of(pair)
    old = session_of(pair, "-m", "SMB2_10")
    assert ("HMAC-SHA256" in old, "partial" in old) == (True, False)


def test_a_guest_share_of_smb_conf_stays_open(pair):
    (evidence,) = close(pair, "[scans]\npath = /srv/files/all\npublic = yes")
    assert "[scans] admits guests" in evidence
    pair.first.run(END_RPC_WORKERS, check=True)
    assert (pair.can("scanner", "x", share="scans"), strangers_learn(pair)) == (True, set())
    assert "AES-128-GCM" in session_of(pair)
    assert "encrypt" not in pair.first.read(CLOSED_CONF)


def test_the_owners_choice_holds(pair):
    close(pair)
    close(pair, "[global]\nServer SMB Encrypt = off\nserver min protocol = NT1")
    assert ("AES-128-GCM" in session_of(pair), "signing" in pair.first.read(CLOSED_CONF)) == (False, False)


def test_no_client_gets_a_lease_on_a_folder(pair):
    def is_offered():
        argv = [*pair.first.argv()[:2], "--net", sys.executable, "-c", ASK_FOR_DIRECTORY_LEASES]
        return subprocess.run(argv, capture_output=True, text=True, check=True, timeout=60).stdout == "True\n"

    version = tuple(map(int, pair.first.run("smbd -V").stdout.split()[1].split(".")[:2]))
    pair.first.run("smbcontrol smbd reload-config", check=True)
    assert is_offered() is (version >= (4, 22))
    close(pair)
    assert not is_offered()
    assert "nknown parameter" not in pair.first.run("testparm -s 2>&1").stdout


def test_an_expired_account_stays_out(pair):
    pair.first.run("sed -i '/obey pam/d' /etc/samba/smb.conf && chage -E 2020-01-01 anna", check=True)
    assert pair.can("anna", WORD)
    close(pair)
    assert not pair.can("anna", WORD)


def test_a_disabled_user_stays_out_until_enabled(pair):
    with pair.session("anna", WORD) as session:
        pair.type("user disable ANNA")
        session.wait(60)
    listed = pair.type("user list")
    assert (listed["disabled"], listed["warnings"]) == (["anna"], [])
    pair.type("user password anna", WORD)
    assert not pair.can("anna", WORD)
    pair.type("user enable anna")
    assert pair.can("anna", WORD)


def test_a_short_password_is_refused(pair):
    assert "fewer than 8 characters" in str(pair.type("user password anna", "1234567", code=2))
    assert pair.can("anna", WORD)
