"""What `move-in` makes of an old server's NFSv4 ACLs. The account `daemon` is on each machine."""

import pwd
import struct
from unittest import mock

import pytest

from orchestrator.subjects.move_in.on_node.nfs4_acl import WITH_NAMES, WITH_NUMBERS
from orchestrator.subjects.move_in.on_node.old_rights import OldRights
from orchestrator.subjects.move_in.on_node.old_server import Entry
from orchestrator.subjects.shares import top_on_node as acl

FULL, READ, INHERITS, GROUP = 0x1F01FF, 0x1200A9, 0x03, 0x40
DAEMON = acl.sid(22, 1, pwd.getpwnam("daemon").pw_uid)


def with_names(*aces):
    packed = (struct.pack(">4I", *ace, len(who)) + who + bytes(-len(who) % 4) for *ace, who in aces)
    return {WITH_NAMES: struct.pack(">I", len(aces)) + b"".join(packed)}


def with_numbers(*aces):
    return {WITH_NUMBERS: struct.pack(">2I", 0, len(aces)) + b"".join(struct.pack(">5I", *one) for one in aces)}


def rights_of(attributes):
    """A folder with the mode 777, of the old server's user 3000."""
    entry = Entry("hr/", b"", 0o777, 3000, 3000, is_link=False)
    server = mock.Mock(why_no_acls="", has_unix_rights=True, entries=lambda: [entry])
    server.read_acls.side_effect = lambda hear: hear("hr", attributes)
    server.account_names.return_value = {"S-1-22-1-3000": (True, "daemon")}
    return (old := OldRights(server, opens_unknown=False)).of(entry), old.unknown_names


@pytest.mark.parametrize(
    "attributes",
    [with_names((0, INHERITS, FULL, b"daemon@example.com")), with_numbers((0, INHERITS, 0, FULL, 3000))],
)
def test_a_folder_for_one_user_stays_that(attributes):
    rights, _ = rights_of(attributes)
    assert (rights.windows.aces, rights.is_open) == ((acl.Ace(acl.ALLOW, INHERITS, FULL, DAEMON),), False)


def test_the_owner_keeps_the_folder_and_new_files_get_their_own():
    rights, _ = rights_of(with_numbers((0, INHERITS, 1, FULL, 1), (0, 0x80, 1, READ, 3), (2, 0, 1, FULL, 3)))
    assert rights.windows.aces == (
        acl.Ace(acl.ALLOW, 0, FULL, DAEMON),
        acl.Ace(acl.ALLOW, INHERITS | 0x08, FULL, acl.CREATOR_OWNER),
        acl.Ace(acl.ALLOW, 0x10, READ, acl.EVERYONE),
    )
    assert rights.is_open


def test_a_group_that_is_kept_out_and_unknown_closes_the_folder():
    rights, unknown = rights_of(with_names((1, GROUP, FULL, b"no-such-temps@x"), (0, 0, FULL, b"EVERYONE@")))
    assert (rights.is_closed, unknown) == (True, {"no-such-temps"})


@pytest.mark.parametrize("cut", range(1, 36, 5))
def test_an_acl_that_cannot_be_read_closes_the_folder(cut):
    for name, value in (with_names((0, 0, FULL, b"EVERYONE@")) | with_numbers((0, 0, 1, FULL, 3))).items():
        assert rights_of({name: value[:-cut]})[0].is_closed
