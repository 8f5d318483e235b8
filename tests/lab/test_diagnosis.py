"""Every way two real kernels come apart is named rightly by `orchestrate status`, and what it says to type helps.

Told as few stories, each on one pair, for a pair takes longer to make than a cause to provoke. Unrelated data, a
blocked port and settings put back in the file: `test_mismatch`.
"""

from __future__ import annotations

import re
from typing import Any

import pytest

from tests.lab.cluster import N1, N2, Cluster

CUT = "iptables-legacy -A INPUT -i vec1 -p tcp -j DROP"
WRITE = "dd if=/dev/zero of=/dev/drbd1 bs=4096 count=1 seek={block} oflag=direct conv=notrunc 2>&1"


def found(cluster: Cluster) -> dict[str, Any]:
    """The diagnosis `status --json` prints."""
    diagnosis: dict[str, Any] = cluster.state()["diagnosis"]
    return diagnosis


def timeless(text: str) -> str:
    """The same a few seconds later."""
    return re.sub(r"\d+ (s|min)\b", r"N \1", text)


def is_seen(cluster: Cluster, kind: str, *words: str) -> dict[str, Any]:
    """The kind and words of a diagnosis; what people see says the same, and names the command."""
    seen = found(cluster)
    assert seen["kind"] == kind, seen
    for word in words:
        assert word in seen["summary"] + (seen["type_next"] or ""), seen
    shown = timeless(cluster.run("status").out)
    assert timeless(f"r0: {kind}: {seen['summary']}") in shown
    assert re.search(r"^(type next|next step): ", shown, re.MULTILINE), shown
    return seen


def connected(cluster: Cluster) -> bool:
    """Both kernels say so."""
    return all(cluster.proc(node).startswith("cs:Connected") for node in (N1, N2))


def apart(cluster: Cluster, word: str = "cs:WFConnection") -> bool:
    """Both try, and do not find each other."""
    return all(cluster.proc(node).startswith(word) for node in (N1, N2))


@pytest.mark.long
@pytest.mark.release_kernel
def test_what_keeps_two_good_sides_apart(pair: Cluster) -> None:
    assert found(pair)["kind"] == "healthy"
    assert found(pair)["type_next"] is None
    pair.both("drbdadm secondary r0")  # between two Primaries a disconnect makes two generations of the data

    pair.sh(N1, "drbdadm disconnect r0")
    seen = is_seen(pair, "disconnected by an administrator", N1, "hold the same data", "orchestrate up")
    assert any("disconnected by the other node" in line for line in seen["evidence"]), seen
    pair.sh(N1, "drbdadm connect r0")
    pair.until(lambda: connected(pair), "connected again")

    # in this order: a disconnect waits for the peer's answer
    pair.sh(N2, f"drbdadm disconnect r0; {CUT}; drbdadm connect r0")
    pair.until(lambda: apart(pair), "both Connecting")
    is_seen(pair, "port blocked", f"the firewall of {N2}")
    pair.sh(N2, "iptables-legacy -F")
    pair.until(lambda: connected(pair), "connected again")

    pair.lab.cut(N2)
    pair.until(lambda: apart(pair), "both Connecting")
    is_seen(pair, "network between", "neither node's firewall", "hold the same data")
    pair.lab.heal()
    pair.until(lambda: connected(pair), "connected again")

    pair.sh(N2, "drbdadm down r0")
    is_seen(pair, "peer down", f"down on {N2}", "orchestrate up")
    pair.lab.power_off(N2)
    seen = is_seen(pair, "peer unreachable", N2, "cannot be reached")
    assert pair.run("status").code == 6
    pair.lab.power_on(N2)
    is_seen(pair, "peer down", N2)
    pair.up()
    pair.assert_dual_primary()


def meet_otherwise(cluster: Cluster, change: str, gave_up: str = "cs:StandAlone") -> None:
    """Both down, the other node's file changed, both up by hand; wait until one side gave up."""
    cluster.both("drbdadm down r0 2>&1; modprobe drbd")
    cluster.sh(N2, f"sed -i '{change}' /etc/drbd.d/r0.res; sync /etc/drbd.d/r0.res")
    cluster.both("drbdadm up r0")
    cluster.until(lambda: any(cluster.proc(node).startswith(gave_up) for node in (N1, N2)), "one side gave up")


@pytest.mark.long
def test_what_drbd_refuses(cluster: Cluster) -> None:
    """`drbdadm up` exits 0 in all of these. What is said to be typed mends each."""
    pair = cluster
    pair.resource('shared_secret = ""', 'verify_alg = ""')
    pair.up()
    pair.both("drbdadm secondary r0")
    meet_otherwise(pair, "s/after-sb-0pri disconnect/after-sb-0pri discard-zero-changes/")
    seen = is_seen(
        pair, "incompatible settings", "after-sb-0pri", f"{N1} has disconnect", f"{N2} has discard-zero-changes"
    )
    assert any("incompatible after-sb-0pri settings" in line and "ago" in line for line in seen["evidence"])
    as_told(pair, seen)

    meet_otherwise(pair, "s/protocol C;/protocol C; verify-alg md5;/")
    as_told(pair, is_seen(pair, "incompatible settings", "verify-alg", "md5"))

    meet_otherwise(pair, 's/protocol C;/protocol C; shared-secret "x"; cram-hmac-alg sha1;/')
    as_told(pair, is_seen(pair, "wrong secret", "shared-secret"))

    pair.both("drbdadm down r0 2>&1; modprobe drbd")
    pair.sh(
        N1, """sed -i 's/protocol C;/protocol C; shared-secret "hunter1"; cram-hmac-alg sha1;/' /etc/drbd.d/r0.res"""
    )
    meet_otherwise(pair, 's/protocol C;/protocol C; shared-secret "hunter2"; cram-hmac-alg sha1;/')
    seen = is_seen(pair, "wrong secret", "shared-secret")
    assert "hunter" not in str(seen) + pair.run("status", "--why").out, "a secret is shown"
    as_told(pair, seen)


def as_told(cluster: Cluster, seen: dict[str, Any]) -> None:
    """Type what is said, one step after the other: first what is to be typed on nodes, then the command."""
    told = seen["type_next"]
    for node in (N1, N2):
        if told.endswith(f"{node}: drbdadm disconnect r0"):
            cluster.sh(node, "drbdadm disconnect r0")
            told = found(cluster)["type_next"]
    assert "orchestrate up" in told, told
    cluster.up("--apply-config")
    cluster.assert_dual_primary()
    cluster.both("drbdadm secondary r0")


@pytest.mark.long
def test_a_real_split_brain(pair: Cluster) -> None:
    """Seen before they meet again, after DRBD gave up, and with one node gone; what a policy would do is said, and is
    not done."""
    pair.lab.cut(N2)
    pair.until(lambda: apart(pair), "both Connecting")
    for node, block in ((N1, 3), (N2, 5)):
        pair.sh(node, WRITE.format(block=block))
    is_seen(pair, "split brain", "4 KiB", "recover-splitbrain r0 --plan")

    pair.lab.heal()
    pair.until(lambda: apart(pair, "cs:StandAlone"), "both StandAlone")
    seen = is_seen(pair, "split brain", f"{N1} has changed 4 KiB", f"{N2} has changed 4 KiB")
    assert pair.state()["state"] == "SplitBrain"
    lines = "\n".join(seen["evidence"])
    for words in (
        "both went on from",
        "they parted",
        "last handshake",
        "uuid_compare()=100 by rule 90",
        "Split-Brain detected but unresolved",
        "no policy discards anything",
        f"{N1}: 4 KiB out of sync",
    ):
        assert words in lines, lines
    assert "split brain" in pair.run("status", "--why").out

    said = pair.up(code=3)
    assert "SplitBrain" in said.err
    assert "orchestrate recover-splitbrain r0 --plan" in said.err

    pair.both("sed -i 's/after-sb-1pri disconnect/after-sb-1pri discard-secondary/' /etc/drbd.d/r0.res")
    lines = "\n".join(is_seen(pair, "split brain")["evidence"])
    assert (
        f"if {N2} is demoted, or rebooted and `drbdadm up` is typed: split brain, solved: {N2} LOSES its changes (4 "
        "KiB)" in lines
    ), lines

    pair.lab.power_off(N2)
    is_seen(pair, "split brain", "recover-splitbrain r0 --plan")  # the kernel that is left knows it
