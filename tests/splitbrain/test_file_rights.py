"""The one function by which each restore sets a file's rights."""

import os
import stat
from unittest import mock

import pytest

from orchestrator.subjects.placing.file_rights import FileRights, read_rights, set_rights

ACL = "system.posix_acl_access"
USER_1_READS = bytes.fromhex("0200000001000600ffffffff020004000100000004000000ffffffff10000400ffffffff20000000ffffffff")
OWN = os.getuid(), os.getgid()


@pytest.fixture
def file(tmp_path):
    """Its mode shows the ACL's mask, which is more than its group may do."""
    with (tmp_path / "file").open("w") as opened:
        os.setxattr(opened.fileno(), ACL, USER_1_READS)
        os.setxattr(opened.fileno(), "user.old", b"1")
        yield opened.fileno()


@pytest.mark.parametrize(
    "wanted", [FileRights(*OWN, 0o4600, {"user.new": b"2"}), FileRights(*OWN, 0o640, {ACL: USER_1_READS})]
)
def test_a_file_gets_exactly_these_rights(file, wanted):
    set_rights(file, wanted)
    assert read_rights(file, with_label=False) == wanted


def test_an_interruption_does_not_give_the_group_the_mask(file):
    with mock.patch("os.setxattr", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        set_rights(file, FileRights(*OWN, 0o600, {"user.new": b"2"}))
    assert (ACL in os.listxattr(file), os.fstat(file).st_mode & stat.S_IRWXG) == (False, 0)
