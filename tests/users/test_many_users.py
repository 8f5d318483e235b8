"""Users from a table, and the rights that the commands announce, beside a real Samba."""

from __future__ import annotations

import time

import pytest

from tests.users.pair_support import CLUSTER, started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
SHARES = {
    "by-name": 'write = ["Sam"]',
    "by-group": 'read = ["*"]\nwrite = ["@Sales"]',
    "readers": 'read = ["@sales"]',
    "public": 'guests = "read"\nwrite = ["anna"]',
}


@pytest.fixture
def pair(tmp_path):
    with started_pair(tmp_path) as made:
        made.path.write_text(CLUSTER + "".join(f"[share.{name}]\n{lines}\n" for name, lines in SHARES.items()))
        made.first.run('cd /mnt && install -d -m 2770 -g smb-shares "$@"', *SHARES, check=True)
        made.serve(made.first)
        yield made


def test_users_of_a_table_have_the_announced_rights_and_a_leavers_name_is_asked_about(pair, tmp_path):
    table = tmp_path / "users.csv"
    table.write_text("user;password;groups\nanna;Grüße $HOME;sales\nsam;;\nroot;secret;\n")
    pair.type(f"user add --from {table} --yes", code=3)
    table.write_text(table.read_text().replace("root;secret;", "bob;secret;"))
    assert "fewer than 8 characters: bob" in str(pair.type(f"user add --from {table} --yes", code=2))
    assert pair.type("user list")["users"] == []

    table.write_text(table.read_text().replace("bob;secret;\n", ""))
    added = {one["name"]: one for one in pair.type(f"user add --from {table} --yes")["users"]}
    for name, password in (("anna", "Grüße $HOME"), ("sam", added["sam"]["password"])):
        said = {one["name"]: one["right"] for one in pair.type(f"user shares {name.upper()}")["shares"]}
        assert added[name]["shares"] == {share: right for share, right in said.items() if right != "none"}
        for share in SHARES:
            writes = pair.can(name, password, "put /etc/hostname file", share)
            assert said[share] == ("write" if writes else "read" if pair.can(name, password, "ls", share) else "none")
    assert pair.second.run("pwck -qr; getent passwd anna; id -Gn anna").stdout.split("\n")[-3:] == [
        "anna:x:70000:70000:orchestrate user::/bin/false",
        "anna sales",
        "",
    ]
    assert not any(one["added"] for one in pair.type(f"user add --from {table} --yes")["users"])

    assert "by-name" in pair.type("user remove SAM --yes")["warnings"][0]
    assert "by-name" in str(pair.type("user add sam", "newcomer", code=2))
    assert not pair.can("sam", "newcomer", share="by-name")
    assert pair.type("user add sam --yes", "newcomer")["shares"]["by-name"] == "write"


@pytest.mark.long
def test_200_users_are_added_in_one_call(pair, tmp_path):
    """With `-s` it prints how long that takes beside one user."""
    table = tmp_path / "users.csv"
    table.write_text("user,password,groups\n" + "".join(f"u{n},the-word-{n},team{n % 5}\n" for n in range(200)))
    began = time.monotonic()
    pair.type("user add one --group sales", "secret-word")
    middle = time.monotonic()
    pair.type(f"user add --from {table} --yes")
    print(f"\n200 users take {(time.monotonic() - middle) / (middle - began):.1f} times as long as one")
    pair.serve(pair.second)
    assert pair.can("u199", "the-word-199")
    assert not pair.can("u199", "the-word-198")
    assert len(pair.type("group list")["groups"][-1]["members"]) == 40
    assert pair.problems() == []
