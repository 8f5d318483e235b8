"""A stored backup of format 1 and its sheet rebuild the pair, with its files, rights, users and passwords.

The backup is of an office after `fill`, without the file `large`. `files.txt` and `users.json` say what the office
had then. Never record it again: owners have such backups.
"""

import json
import subprocess
from pathlib import Path

import pytest

from tests.backup.office_support import assert_all_is_back, describe_from_sheet, started_office

STORED = Path(__file__).parent / "released"


@pytest.mark.timeout(1200)  # the image may have to be built
def test_a_pair_is_rebuilt_from_its_sheet_and_goes_on_with_the_repository(tmp_path):
    files, users = (STORED / "files.txt").read_text().splitlines(), json.loads((STORED / "users.json").read_text())
    with started_office(tmp_path) as office:
        packed = (STORED / "repository.tar.gz").read_bytes()
        subprocess.run(office.vault.argv("tar", "-xzC", "/root"), input=packed, check=True)
        office.server = office.first
        office.first.run("mount --bind /mnt /srv/files", check=True)
        describe_from_sheet(office, (STORED / "sheet.toml").read_text(), "2027-01-02T02:50:44Z")
        assert office.restore()
        office.serve(office.second)
        assert_all_is_back(office, users, files)
        office.type("backups now")
        assert len(office.type("backups list")["backups"]) == 2
