"""`move-in` from an SMB share, which needs a real kernel. tests/users/test_old_nas.py has the other sources."""

import pytest

from tests.lab import working_day_support as day
from tests.lab.growing_office_support import office, typed

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


def copy_from_own_share(pair):
    """The pair plays the old server, too."""
    anna, text = day.Server(day.ADDRESSES[day.ONE_SERVES]), day.local_file(pair, 3)
    day.smbclient(
        pair, anna, ["mkdir old", "mkdir old/@eaDir", f'put {text} "old/Brief für Zoë"', f"put {text} old/@eaDir/x"]
    )
    line = f"orchestrate move-in //{anna.addresses[0]}/files/old files/new --user {day.USER} --password-stdin --yes"
    said = typed(pair, f"echo {day.PASSWORD} | {line}")
    assert ("Files copied: 1" in said, "Nothing is wrong" in said) == (True, True)
    day.smbclient(pair, anna, ['get "new/Brief für Zoë" back', f'put {text} "new/Brief für Zoë"'])
    assert (pair.folder / "back").read_bytes() == (pair.folder / text).read_bytes()


@pytest.mark.parametrize("layout", day.ADDRESSES)
def test_the_files_of_a_share_can_be_used_by_its_users(tmp_path, layout):
    with office(tmp_path, layout) as (pair, _):
        copy_from_own_share(pair)
