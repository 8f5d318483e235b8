"""What an edit of cluster.toml changes on a running pair, in the owner's words, and who may write it."""

import pytest

from orchestrator.errors import ConfigError
from orchestrator.layers.node_file import OUR_SHARES, record_of_files
from orchestrator.layers.profiles import expected_stack
from orchestrator.subjects.installation.edits import describe_edits
from orchestrator.subjects.installation.settings import settings_files
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.setup.parse import read_config_files
from orchestrator.subjects.shares.kept_folders import find_kept_folders
from orchestrator.text.output_sections import OutputSections
from states.model.state_enums import Layer
from states.subjects.quotas.changes import describe_quota_changes
from states.subjects.quotas.problems import DueLimit, MountQuotas
from tests.support.stack_cluster import FENCE, ONE, OTHER, SERVICE, loaded

NODES = SERVICE.partition("[service.")[0].replace(
    "[resource.r0]", FENCE.format(name=ONE, port=1) + FENCE.format(name=OTHER, port=2) + "[resource.r0]"
)
PAIR = f"""{NODES}[filesystem.files]
resource = "r0"
mount = "/srv"
[samba]
name = "nas"
addresses = ["10.99.0.50/24", "10.99.0.51/24"]
[share.files]
write = ["anna"]
read = ["carl"]
[share.old]  # of 2019
write = ["@staff"]
[export.backup]
write = ["10.99.0.7"]
"""
MIB = 1 << 20


def read(folder, old, new, *, by_hand=lambda text: text, has_record=True):
    """The layer `files` of a node that has the files of `old`."""
    files = list(expected_stack(loaded(folder, old), ONE).files)
    texts = {one.path: one.text for one in (*files, *[record_of_files("files", files)] * has_record)}
    texts[OUR_SHARES] = by_hand(texts[OUR_SHARES])
    expected = expected_stack(loaded(folder, new), ONE)
    said = "".join(f"==absent {one.path}\n" for one in expected.files if one.path not in texts)
    said += "".join(f"\n==> {path} <==\n{text}" for path, text in texts.items())
    return read_config_files("files", OutputSections.parse(f"{said}\n==end 1\n"), expected)


def told(changes):
    return ["!" * one.needs_consent + one.words for one in changes]


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("[export", "[share.sales]\n[export", ["The share sales is new."]),
        ('["anna"]', '["anna", "bob"]', ["bob may now write to files."]),
        ('["anna"]\nread = ["carl"]', '["anna", "carl"]', ["carl may now write to files."]),
        ('read = ["carl"]\n', "", ["!carl may no longer use files."]),
        (
            '["anna"]\nread = ["carl"]',
            '["carl"]\nread = ["anna"]',
            ["carl may now write to files.", "!anna may no longer write to files."],
        ),
        ('["@staff"]', '["*"]', ["Every user may now write to old."]),
        (
            '[share.old]  # of 2019\nwrite = ["@staff"]\n',
            "",
            ["!Clients lose the share old. Its files stay in /srv/old, which no share serves."],
        ),
        (
            "[share.old]",
            '[share.new]\npath = "old"\n',
            ["!The share old is now called new, and keeps its files. Clients lose the old name."],
        ),
        (
            "[share.old]",
            '[share.old]\npath = "older"\n',
            ["!The share old now serves /srv/older. Its files stay in /srv/old, which no share serves."],
        ),
        (
            "[share.old]",
            '[share.old]\noptions = {"hosts deny" = "all"}\n',
            ["!The share old now has `hosts deny = all`."],
        ),
        ("[share.old]", '[share.old]\noptions = {comment = "x"}\n', ["Samba's settings for old change: `comment`."]),
        (
            ', "10.99.0.51/24"',
            ', "10.99.0.52/24"',
            ["Clients can now use the address 10.99.0.52/24.", "!Clients lose the address 10.99.0.51/24."],
        ),
        (
            'write = ["10.99.0.7"]',
            'read = ["10.99.0.7"]',
            ["!10.99.0.7 may no longer write to the export /srv/backup."],
        ),
        ('"10.99.0.7"', '"10.99.0.7", "10.99.0.8"', ["10.99.0.8 may now write to the export /srv/backup."]),
        ("[samba]", "[corosync]\ntoken = 7000\n[samba]", None),
    ],
)
def test_an_edit_is_told_and_needs_no_option(tmp_path, old, new, words):
    assert old in PAIR
    fact = read(tmp_path, PAIR, PAIR.replace(old, new))
    assert (fact.state, fact.follows_config) == (Layer.FAILED, True)
    if words is None:
        assert any("corosync.conf gets `token: 7000`" in one for one in told(fact.changes))
        assert not any(one.needs_consent for one in fact.changes)
    else:
        assert sorted(told(fact.changes)) == sorted(words)


@pytest.mark.parametrize(
    ("old", "new"), [("[share.old]", "[share.old]\nsync = false\n"), ("[samba]", "[samba]\nsync_names = false")]
)
def test_less_safety_needs_consent(tmp_path, old, new):
    assert any(
        "power cut" in one.words and one.needs_consent for one in read(tmp_path, PAIR, PAIR.replace(old, new)).changes
    )


def test_a_file_that_was_changed_on_the_node_needs_the_option(tmp_path):
    fact = read(tmp_path, PAIR, PAIR, by_hand=lambda text: text.replace('"carl"', '"carl" "dora"'))
    assert (fact.state, fact.follows_config) == (Layer.FAILED, False)


def test_without_a_record_only_additions_need_no_consent(tmp_path):
    same, more = (read(tmp_path, PAIR, PAIR + more, has_record=False) for more in ("", "[share.sales]\n"))
    assert (same.state, same.unrecorded) == (Layer.UP, True)
    assert (more.follows_config, told(more.changes)) == (True, ["The share sales is new."])
    edited = read(
        tmp_path, PAIR, PAIR, by_hand=lambda text: text.replace("[old]\n", "[old]\n\tcomment = x\n"), has_record=False
    )
    assert any("`comment = x`" in one.words and one.needs_consent for one in edited.changes)
    assert not read(tmp_path, PAIR, PAIR, by_hand=lambda text: "[mine]\n\tpath = /a\n", has_record=False).follows_config


@pytest.mark.parametrize(
    ("served", "word"),
    [
        (("[export", "[nfs]\nversion3 = true\n[export"), "Clients lose NFS 3"),
        (("[export.backup]", '[export.backup]\noptions = "no_subtree_check"'), "may become stale"),
        (('name = "nas"\naddresses = ["10.99.0.50/24", "10.99.0.51/24"]', 'clustering = "plain"'), "common locks"),
        (("[samba]", "[samba]\nadmins = []"), "loses the line"),
    ],
)
def test_a_default_that_a_running_pair_lacks_waits_for_consent(tmp_path, served, word):
    pair = PAIR.partition("[export")[0] if "locks" in word else PAIR
    fact = read(tmp_path, pair.replace(*served), pair, has_record=False)
    assert fact.state is Layer.FAILED
    assert any(word in one.words and one.needs_consent for one in fact.changes), fact.changes


def kept(folder, old, new):
    served = render_samba_conf(loaded(folder, old))
    return find_kept_folders(loaded(folder, new), served)


@pytest.mark.parametrize(
    ("old", "new", "paths"),
    [
        ("[share.old]", '[share."Büro 2"]', {"Büro 2": "old"}),
        ("[share.old]", '[share.new]\npath = "new"\n', None),
        ('[share.old]  # of 2019\nwrite = ["@staff"]', '[share.common]\nwrite = ["*"]', None),
        ("[export", '[share.new]\nwrite = ["@staff"]\n[export', None),
    ],
    ids=["renamed", "another folder is asked for", "other people", "the old share stays"],
)
def test_only_a_renamed_share_gets_the_old_folder(tmp_path, old, new, paths):
    found = kept(tmp_path, PAIR, PAIR.replace(old, new))
    assert (found and found.paths) == paths


def test_of_two_alike_shares_the_one_in_the_same_place_was_renamed(tmp_path):
    before = PAIR.replace("[share.files]", '[share.gone]\nwrite = ["@staff"]\n[share.files]')
    assert kept(tmp_path, before, PAIR.replace("share.old", "share.new")).paths == {"new": "old"}


def test_a_share_of_the_whole_mount_keeps_it(tmp_path):
    only = PAIR.partition("[share.old]")[0]
    assert kept(tmp_path, only.replace("[share.files]", '[share.files]\npath = "."'), only).paths == {"files": "."}


def test_the_line_is_written_into_the_file_as_its_editor_has_saved_it(tmp_path):
    served, text = render_samba_conf(loaded(tmp_path, PAIR)), PAIR.replace("share.old", "share.new")
    config = loaded(tmp_path, text)
    config.path.write_bytes(text.replace("\n", "\r\n").encode())
    config.path.chmod(0o640)
    find_kept_folders(config, served).write(config)
    assert config.path.read_bytes() == text.replace("2019\n", '2019\npath = "old"\n').replace("\n", "\r\n").encode()
    assert config.path.stat().st_mode & 0o777 == 0o640


def test_a_share_without_a_heading_has_to_get_its_line_by_hand(tmp_path):
    inline = PAIR.replace('[share.old]  # of 2019\nwrite = ["@staff"]', '[share]\nnew = {write = ["@staff"]}')
    with pytest.raises(ConfigError, match='give that share `path = "old"`'):
        kept(tmp_path, PAIR, inline)


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("[versions]", "[versions]\nevery_hours = 2", ["`every_hours` in [versions] becomes 2."]),
        ("[versions]", "[versions]\nkeep_days = 30", ["`keep_days` in [versions] becomes 30."]),
        (
            "[versions]",
            "[versions]\nkeep_days = 3",
            ["!`keep_days` in [versions] becomes 3. What is older is deleted."],
        ),
        ("[versions]\n", "", ["!No more versions are taken.", "`csums_alg` in [resource.r0] is no longer set."]),
        ('"one long password"', '"another password"', ["`password` in [backup] changes."]),
        ('[backup]\nrepository = "/b"\npassword = "one long password"\n', "", None),
    ],
)
def test_an_edit_for_the_supervisors_is_told_without_its_secrets(tmp_path, old, new, words):
    text = (
        PAIR.replace("/dev/ubdb", "/dev/pair/r0")
        + '[supervise]\non_nodes = true\n[versions]\n[backup]\nrepository = "/b"\npassword = "one long password"\n'
    )
    in_force = settings_files(loaded(tmp_path, text))[0].content.decode()
    found = told(describe_edits(loaded(tmp_path, text.replace(old, new)), in_force))
    assert found == words or (words is None and found[0] == "!No more backups are made.")


def test_quotas_are_told_and_only_one_below_the_use_needs_consent():
    due = [
        DueLimit("share", "projects", 0, 100 * MIB, 200 * MIB),
        DueLimit("share", "full", 9 * MIB, 10 * MIB, 8 * MIB),
    ]
    due += (DueLimit("user", f"user{number}", 0, 0, MIB) for number in range(40))
    assert told(describe_quota_changes(MountQuotas("files", "gfs2", due_limits=tuple(due)))) == [
        "The quota of projects grows from 100.0 MiB to 200.0 MiB.",
        "!The quota of full shrinks from 10.0 MiB to 8.0 MiB. That is less than what full has already, so nothing more can be saved there.",
        "The quota of each of 40 users is 1.0 MiB.",
    ]
