"""Habits from smb.conf, Windows and the shell in the sections of a file server."""

from __future__ import annotations

import pytest

from orchestrator.config.load import parse_config_leniently
from tests.config.config_support import GOOD, written

ONE_SERVES = GOOD + '[service.files]\nresource = "r0"\nmount = "/srv/files"\naddress = "10.0.0.50/24"\n'
BOTH_SERVE = GOOD.replace('name = "c"', 'name = "c"\naccept_no_fencing = true') + (
    '[filesystem.files]\nresource = "r0"\nmount = "/srv/files"\n'
    '[samba]\nclustering = "ctdb"\nname = "FILES"\naddresses = ["10.0.0.50/24"]\n'
)
BACKUP = '[backup]\nrepository = "/mnt/backups"\n'


@pytest.fixture(params=[ONE_SERVES, BOTH_SERVE], ids=["one", "both"])
def parse(request, tmp_path):
    return lambda text: parse_config_leniently(written(tmp_path, f'{request.param}[share.a]\npath = "a"\n{text}\n'))


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        ('valid_users = "anna"', "`read` and `write`"),
        ("readonly = true", "`read` and `write`"),
        ('create_mask = "0660"', 'options = {"create mask" = "..."}'),
        ('"hosts allow" = "pc"', 'options = {"hosts allow" = "..."}'),
        ('comment = "Sales"', 'options = {comment = "..."}'),
        ('[share.v1.2]\nwrite = ["anna"]', '[share."v1.2"]'),
        ("[share.example.com]", '[share."example.com"]'),
        ('[share.b.option]\ncomment = "Sales"', "`options`"),
        ('[export.v1.2]\nread = ["*"]', '[export."v1.2"]'),
        (r'write = ["bob", "@AD\Domain Users"]', r"""Write: write = ["bob", '@AD\Domain Users']"""),
        (r'write = ["AD\tom"]', r"'AD\tom'. For text with a \, use '"),
        (f'{BACKUP}password = "x"\nat = 22:00:00', "found a time: 22:00:00"),
    ],
)
def test_the_advice_for_a_mistake_leads_to_what_was_meant(parse, text, advice):
    (mistake,) = parse(text).mistakes
    assert advice in str(mistake)


@pytest.mark.parametrize(
    ("text", "keys"),
    [
        ('options = {valid_users = "anna"}', ["share.a.options.'valid_users'"]),
        ('options = {"full_audit:success" = "all", "hosts allow" = "pc"}', []),
        ('[export.b]\nread = ["10.0.0.x"]', ["export.b.read"]),
        ('[export.b]\nread = ["10.0.0.7", "10.0.0.7.example.com"]', []),
        (BACKUP + 'password = "${RESTIC_PASSWORD}"', ["backup.password"]),
        (BACKUP + 'password = "x"\nenvironment.KEY = "$AWS_KEY"', ["backup.environment.KEY"]),
    ],
)
def test_what_another_program_would_skip_or_take_literally_gets_a_note(parse, text, keys):
    found = parse(text)
    assert (found.mistakes, [one.key for one in found.notes]) == ((), keys)


def test_the_hours_of_versions_can_have_a_unit(parse):
    versions = parse('[versions]\nevery_hours = "4h"\nkeep_hours = "2d"').config.versions
    assert (versions.every_hours, versions.keep_hours) == (4, 48)
