"""The users of an old Samba server, as its own pdbedit lists them."""

from __future__ import annotations

import pytest

from tests.users.pair_support import add_by_hand, started_pair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]  # the image may have to be built


def test_users_keep_their_passwords_and_a_disabled_one_stays_out(tmp_path):
    with started_pair(tmp_path) as pair:
        old, table = pair.second, tmp_path / "users.txt"
        add_by_hand(old, "anna", 1500, "Grüße 1")
        add_by_hand(old, "bob", 1501, "left")
        table.write_text(
            old.run("smbpasswd -d bob >&2 && pdbedit -Lw && userdel anna && userdel bob", check=True).stdout
        )
        pair.serve(pair.first)
        said = pair.type(f"user add --from {table} --yes")
        assert [(one["name"], one["uid"], one["password"]) for one in said["users"]] == [("anna", 1500, None)]
        assert any("bob is not added" in one for one in said["warnings"])
        assert (pair.can("anna", "Grüße 1"), pair.can("anna", "other"), pair.can("bob", "left")) == (True, False, False)
