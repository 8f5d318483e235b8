"""The set-up that `test_up.py` shares with other tests."""

from __future__ import annotations

from tests.lab.cluster import N1, N2, Cluster


def check_first_up(cluster: Cluster) -> None:
    planned = cluster.run("plan")
    assert planned.code == 10, planned.err
    for words in (
        "create metadata",
        "attach",
        "connect",
        "force primary",
        "promote",
        "(cannot be undone)",
        "connecting discards nothing",
    ):
        assert words in planned.out

    first = cluster.up()
    assert "DualPrimary" in first.out
    cluster.assert_dual_primary()
    assert cluster.claims() == [(N1, "create-metadata", "0"), (N1, "force-primary", "0"), (N2, "create-metadata", "0")]
    found = [record for record in cluster.records() if record.get("surprise")]
    assert not found, found

    before = cluster.both("dmesg | tail -n 1; ls -l --time-style=full-iso /etc/drbd.d; ls /var/lib/orchestrate/claims")
    again = cluster.up()
    assert "Nothing to do" in again.out
    assert len([record for record in cluster.records() if record["kind"] == "intent"]) == len(first_intents(cluster))
    assert (
        cluster.both("dmesg | tail -n 1; ls -l --time-style=full-iso /etc/drbd.d; ls /var/lib/orchestrate/claims")
        == before
    )

    nothing = cluster.run("plan")
    assert (nothing.code, "nothing to do" in nothing.out) == (0, True)


def first_intents(cluster: Cluster) -> list[str]:
    """Intents of the journal's first run."""
    records = cluster.records()
    return [record["key"] for record in records if record["kind"] == "intent" and record["run"] == records[0]["run"]]
