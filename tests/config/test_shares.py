"""[share.NAME]: what may be left out, which texts stay text, and which are refused."""

from __future__ import annotations

import re

import pytest

from orchestrator.config.digest import config_digest
from orchestrator.config.errors import ConfigMistakesError
from orchestrator.config.load import parse_config_leniently
from orchestrator.config.mount_options import mount_options
from orchestrator.subjects.installation.settings import config_as_toml
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.shares.findings import newer_default_findings
from orchestrator.subjects.shares.section import NEW_PAIR_SAMBA_KEYS
from tests.support.stack_cluster import FENCED, SERVICE, loaded

PAIR = SERVICE[: SERVICE.index("[service.files]")] + '[service.files]\nresource = "r0"\nmount = "/srv/files"\n'


def only_mistake(tmp_path, text):
    with pytest.raises(ConfigMistakesError) as caught:
        loaded(tmp_path, text)
    (mistake,) = caught.value.mistakes
    return mistake


@pytest.mark.parametrize("name", ["Büro Daten", "R&D", "Tom's", "v1..2", "資料", "hidden$"])
def test_a_name_is_enough_and_means_the_same_on_the_nodes(tmp_path, name):
    config = loaded(tmp_path, f'{PAIR}[share."{name}"]\n')
    assert f"[{name}]\n\tpath = /srv/files/{name}\n" in render_samba_conf(config)
    assert config_digest(loaded(tmp_path, config_as_toml(config))) == config_digest(config)


@pytest.mark.parametrize(
    ("written", "units"), [([], ["smbd"]), (["db"], ["db", "smbd"]), (["smb", "db"], ["smb", "db"])]
)
def test_samba_is_among_the_units_once(tmp_path, written, units):
    assert loaded(tmp_path, f"{PAIR}units = {written}\n[share.a]\n").service["files"].units == units


@pytest.mark.parametrize(
    ("text", "key", "named"),
    [
        ('[share."19%Umsatz"]', "share.19%Umsatz", "percent sign"),
        ('[share."a/b"]', "share.a/b", "slash"),
        ('[share."a  b"]', "share.a  b", "two spaces"),
        ('[share."Glo bal"]', "share.Glo bal", ""),
        ('[share.a]\npath = "19%Umsatz"', "share.a.path", "percent sign"),
        ('[share.a]\npath = "b /"', "share.a.path", "space"),
        ('[share.a]\npath = "./.orchestrate/samba"', "share.a.path", ".orchestrate"),
        ('[share.a]\nwrite = ["anna, bob"]', "share.a.write", "comma"),
        ('[share.a]\nwrite = ["an\\u200bna"]', "share.a.write", "U+200B"),
        ('[share.a]\nread = ["@"]', "share.a.read", "@"),
        ('[share.a]\nread = ["bob"]\nwrite = ["*"]', "share.a.read", "write"),
        ("[share.a]\nwrite = []", "share.a.write", "*"),
        ('[share.a]\nguests = "yes"', "share.a.guests", "read"),
        ('[share.a]\noptions = {"Read Only" = "no"}', "share.a.options.'Read Only'", "write"),
        ('[share.a]\noptions = {"sync always" = "no"}', "share.a.options.'sync always'", "sync = false"),
        ('[share.a]\nfilesystem = "files"', "share.a.filesystem", "service"),
        ('[share.a]\nservice = "other"', "share.a.service", "files"),
        ('[share.a]\nadmins = ["*"]', "share.a.admins", "ACL"),
        ('[share.a]\n[samba]\nadmins = ["a,b"]', "samba.admins", "comma"),
        ('[share.a]\nadmins = ["a"]\noptions = {"admin users" = "b"}', "share.a.options.'admin users'", "admins"),
        ('[share.a]\nprivate = true\nguests = "read"', "share.a.private", "guests"),
        ('[share.a]\nprivate = true\npath = "."', "share.a.private", "path"),
        ('[share.a]\ntime_machine = "500 GB"', "share.a.time_machine", "500G"),
        ('[share.a]\ntime_machine = "500G"', "share.a.time_machine", "streams"),
        ("[share.a]\n[samba]\nannounce = true", "samba.announce", "address"),
    ],
)
def test_a_mistake_has_its_key_its_line_and_its_cause(tmp_path, text, key, named):
    mistake = only_mistake(tmp_path, f"{PAIR}{text}\n")
    assert mistake.key == key
    assert mistake.line > PAIR.count("\n")
    assert named in mistake.what


def test_an_older_file_keeps_its_smb_conf_and_is_offered_each_key_that_it_does_not_mention(tmp_path):
    older = f'{PAIR}address = "10.99.0.50/24"\n[share.a]\n'
    config = loaded(tmp_path, older)
    assert not re.search("fruit|map to guest|multi", render_samba_conf(config))
    (offer,) = newer_default_findings(config)
    lines = re.findall(r"`(\w+ = .*?)`", offer.remedy)
    assert len(lines) == len(NEW_PAIR_SAMBA_KEYS)
    declined = [f"{key} = false" for key in NEW_PAIR_SAMBA_KEYS]
    for chosen in (lines, declined):
        config = loaded(tmp_path, "\n".join((f"{older}[samba]", *chosen)))
        assert not list(newer_default_findings(config))
        assert config_digest(loaded(tmp_path, config_as_toml(config))) == config_digest(config)


def test_streams_reach_a_share_without_lists_in_the_order_that_works(tmp_path):
    own = '[share.a]\npath = "a"\noptions = {"vfs objects" = "streams_xattr recycle"}\n[samba]\nstreams = true'
    assert "vfs objects = recycle full_audit fruit streams_xattr syncops\n" in render_samba_conf(
        loaded(tmp_path, f"{FENCED}\n{own}")
    )


def test_a_mount_takes_any_letter_and_names_what_it_does_not_take(tmp_path):
    assert loaded(tmp_path, PAIR.replace("/srv/files", "/srv/Büro")).service["files"].mount == "/srv/Büro"
    assert "(space)" in only_mistake(tmp_path, PAIR.replace("/srv/files", "/srv/Büro Daten")).what


@pytest.mark.parametrize(
    ("text", "name", "options"),
    [
        (PAIR, "files", "defaults"),
        (f'{PAIR}options = "noatime"\n[share.a]\n[share.b]\nsync = false', "files", "noatime,dirsync"),
        (PAIR + '[share.b]\nsync = false\noptions = {"sync always" = "yes"}', "files", "defaults"),
        (FENCED, "opt", "noatime,sync"),
        (f'{FENCED}\n[share.a]\nwrite = ["*"]', "opt", "noatime,acl,sync"),
        (f"{PAIR}[samba]\nsync_names = false\n[share.a]", "files", "commit=1"),
        (
            f'{FENCED}\n[samba]\nsync_names = false\n[share.a]\nwrite = ["*"]',
            "opt",
            "noatime,acl,commit=1",
        ),
    ],
    ids=range(7),
)
def test_only_a_safe_share_slows_its_mount(tmp_path, text, name, options):
    assert mount_options(loaded(tmp_path, text), name) == options


@pytest.mark.parametrize(("path", "noted"), [("19%Umsatz", True), ("homes/%U", False)])
def test_a_share_that_is_left_to_its_owner_keeps_sambas_variables(tmp_path, path, noted):
    config = loaded(tmp_path, f'{FENCED}\n[share.a]\npath = "{path}"')
    assert f"[a]\n\tpath = /opt/{path}\n\tread only = no\n" in render_samba_conf(config)
    assert ("share.a.path" in [one.key for one in parse_config_leniently(config.path).notes]) is noted
