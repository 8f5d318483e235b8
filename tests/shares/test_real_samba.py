"""What clients of a real Samba may do with described shares."""

from __future__ import annotations

import re
import shlex

import pytest

from fixtures.sim.layers.service.serving import file_server_config
from fixtures.sim.layers.stage import stack_config
from orchestrator.subjects.flusher.on_node.keeper import unreported_shares
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.shares.section import ShareSection as Share
from orchestrator.subjects.shares.unknown_names import ASK, calls_for_names, parse_unknown_names
from orchestrator.text.read_shell_scripts import PACKAGE, read_scripts
from tests.shares.samba_support import SCRIPT, Samba
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built

DENIED = {"ACCESS_DENIED"}
TREE = "find {} -printf '%p %U %G %m\\n' | sort"
MODULE_SCRIPTS = ("subjects/samba/act.sh", "subjects/samba/modules.sh")


@pytest.fixture(scope="module")
def samba(tmp_path_factory):
    with started(tmp_path_factory.mktemp("samba"), names=["nas"]) as (node,):
        made = Samba(node)
        made.sh("cp /usr/share/samba/smb.conf /etc/samba/ && groupadd office && chmod 755 /srv/files")
        made.add_user("anna", "-G office")
        made.add_user("bob", "-G office")
        made.add_user("carl")
        yield made


def test_the_lists_decide_under_any_name(samba):
    cases = {  # the rights of anna, bob, carl and a stranger
        "Büro Daten": (Share(read=["@office"], write=["anna"]), ["rw", "r", "", ""]),
        "R&D": (Share(), ["rw", "rw", "rw", ""]),
        "Tom's $(id) #1": (Share(read=["*"], write=["@office"]), ["rw", "rw", "r", ""]),
        "-資料": (Share(guests="read", write=["*"]), ["rw", "rw", "rw", "r"]),
        "scans": (Share(path="in/[a] *;b", guests="write"), ["rw", "rw", "rw", "rw"]),
    }
    samba.serve(**{name: share for name, (share, _) in cases.items()})
    for name, (share, rights) in cases.items():
        assert [samba.rights(user, name) for user in ("anna", "bob", "carl", "stranger")] == rights, name
        assert samba.node.read(f"/srv/files/{share.path or name}/by-anna")
    assert samba.node.run("setpriv --reuid carl --regid carl --init-groups ls '/srv/files/R&D'").returncode


def test_debians_own_settings_offer_no_homes_and_open_no_pam_session(samba):
    samba.serve(team=Share())
    unwanted = r"\[homes\]|obey pam restrictions"
    assert len(re.findall(unwanted, samba.sh("testparm -s /usr/share/samba/smb.conf"))) == 2
    assert not re.findall(unwanted, samba.sh("testparm -s"))


def test_a_changed_list_holds_for_old_files_and_for_a_user_that_is_made_later(samba):
    samba.serve(team=Share(write=["anna"]))
    assert not samba.ask("anna", "team", "mkdir d; put /etc/hosts d/old")
    before = samba.sh(TREE.format("/srv/files/team"))
    samba.serve(team=Share(write=["dora", "@nogroupyet"]))
    assert samba.sh(TREE.format("/srv/files/team")) == before
    assert samba.rights("anna", "team") == ""
    samba.add_user("dora")
    assert not samba.ask("dora", "team", "put /etc/passwd d/old; rename d/old d/new; del d/new; rmdir d")


def test_rights_from_windows_narrow_the_lists_and_outlast_a_change(samba):
    samba.serve(acls=Share(write=["@office"]))
    assert not samba.ask("anna", "acls", "mkdir own")
    samba.sh("smbcacls //127.0.0.1/acls own -U anna%word -S 'ACL:anna:ALLOWED/OI|CI/FULL,ACL:carl:ALLOWED/OI|CI/FULL'")
    assert not samba.ask("anna", "acls", "put /etc/hosts own/letter")
    samba.serve(acls=Share(write=["@office"], read=["carl"]))
    assert samba.ask("bob", "acls", "get own/letter /dev/null") == DENIED
    assert not samba.ask("carl", "acls", "get own/letter /dev/null")
    assert samba.ask("carl", "acls", "put /etc/hosts own/letter") == DENIED


def test_a_change_ends_only_the_connections_that_it_concerns(samba):
    samba.serve(live=Share(write=["anna", "bob", "carl"]), gone=Share(), moved=Share())
    with (
        samba.connected("anna", "live") as kept,
        samba.connected("bob", "live") as reader,
        samba.connected("carl", "live") as removed,
        samba.connected("anna", "gone") as gone,
        samba.connected("anna", "moved") as moved,
    ):
        assert not kept("put /etc/hosts held") | kept("open held")
        samba.serve(live=Share(write=["anna"], read=["bob"]), moved=Share(path="elsewhere"), new=Share())
        assert samba.rights("bob", "new") == "rw"
        assert [bool(client("put /etc/hosts late")) for client in (kept, reader, removed, gone, moved)] == [
            False,
            *[True] * 4,
        ]
        assert "held" in samba.sh("smbstatus -L")
    samba.sh("test -d /srv/files/gone")


def test_existing_folders_stay_as_they_are(samba):
    samba.sh(
        "mkdir /srv/files/old && cd /srv/files/old && mkdir full shut && touch full/.a && chmod 700 shut && install -do anna hers"
    )
    before = samba.sh(TREE.format("/srv/files/old"))
    done = samba.apply(**{name: Share(path=f"old/{name}") for name in ("full", "shut", "hers")})
    assert (done.returncode, re.findall(r"/srv/files/old/(\w+)", done.stdout)) == (1, ["full", "shut"])
    assert samba.sh(TREE.format("/srv/files/old")) == before
    assert [samba.rights(user, "hers") for user in ("anna", "bob")] == ["rw", "r"]
    (advised,) = re.findall(r"^    (find .*)", (PACKAGE / "docs/guide/shares.md").read_text(), re.MULTILINE)
    samba.sh(advised.replace("FOLDER", "/srv/files/old/full"))
    samba.serve(full=Share(path="old/full"))
    assert not samba.ask("bob", "full", "put /etc/hosts new; del .a")


@pytest.mark.parametrize("path", ["link", "link/below", "file"])
def test_a_path_that_is_no_folder_fails_alone(samba, path):
    samba.sh("mkdir -p /outside && ln -sfn /outside /srv/files/link && touch /srv/files/file")
    done = samba.apply(odd=Share(path=path), well=Share(path=f"well/{path}-folder"))
    assert done.returncode == 1
    assert f"/srv/files/{path.partition('/')[0]} " in done.stdout
    assert samba.sh(TREE.format("/outside")) == "/outside 0 0 755"
    assert samba.rights("anna", "well") == "rw"


def test_no_share_leads_to_the_state_of_the_server(samba):
    samba.sh("mkdir /srv/files/.orchestrate && echo x >/srv/files/.orchestrate/a && echo x >/srv/files/plain")
    samba.serve(whole=Share(path=".", options={"force user": "root", "Veto Files": "/*.tmp/"}), part=Share())
    samba.sh("ln -s ../.orchestrate /srv/files/part/up")
    assert not samba.ask("anna", "whole", "get plain /dev/null")
    for command in (
        "get .orchestrate/a /dev/null",
        "get .ORCHESTRATE/a /dev/null",
        "rename .orchestrate b",
        "mkdir b.tmp",
        "get part/up/a /dev/null",
    ):
        assert samba.ask("anna", "whole", command), command
    assert samba.ask("anna", "part", "get up/a /dev/null")


def test_debians_own_shares_are_not_offered(samba):
    samba.serve(only=Share())
    assert samba.sh("testparm -s 2>/dev/null | grep '^\\['").split() == ["[global]", "[only]"]


def test_a_changed_smb_conf_keeps_its_lines_and_none_of_its_shares_is_merged(samba):
    tidy, own = (
        samba.node.read("/etc/samba/smb.conf"),
        samba.node.read("/usr/share/samba/smb.conf") + " [Mine]\r\npath = /srv\n",
    )
    samba.node.write("/etc/samba/smb.conf", own)
    try:
        assert samba.apply(mine=Share()).returncode == 1
        samba.serve(other=Share())
        assert samba.node.read("/etc/samba/smb.conf").startswith(own.replace("\r", ""))
    finally:
        samba.node.write("/etc/samba/smb.conf", tidy)


def test_check_names_what_samba_skips_in_a_list(samba):
    share = Share(write=["Anna", "office", "o'neil"], read=["@Office", "@sales team"])
    config = file_server_config(typos=share)
    found = parse_unknown_names(config, "nas", samba.sh("\n".join((ASK, *map(shlex.join, calls_for_names(config))))))
    assert [one.evidence.split()[0] for one in found] == ["@Office", "@sales", "o'neil", "office"]
    samba.serve(typos=share)
    assert [samba.rights(user, "typos") for user in ("anna", "bob")] == ["rw", ""]


def test_the_trial_finds_the_shares_that_refuse_a_real_user_and_only_those(samba):
    audit = {"vfs objects": "full_audit", "full_audit:success": "mkdirat"}
    good = {
        "Tom's $(id) -資料": Share(write=["anna"]),
        "secret": Share(write=["anna"], options={"server smb encrypt": "required", "hosts allow": "127.0.0.1"}),
        "audited": Share(options=audit | {"root preexec": "touch /root/ran"}),
    }
    bad = {
        "typo": (Share(options=audit | {"full_audit:success": "mkdir"}), "Could not find opname mkdir"),
        "module": (Share(options={"vfs objects": "nosuch"}), "nosuch"),
        "forced": (Share(options={"force user": "nobody-has-this-name"}), "NT_STATUS_NO_SUCH_USER"),
        "gone": (Share(), "/srv/files/gone"),
    }
    shares = good | {name: share for name, (share, _) in bad.items()}
    samba.serve(**shares)
    samba.sh("rmdir /srv/files/gone")
    found = {one.subject.layer.removeprefix("share "): one.evidence for one in samba.refusals(shares)}
    assert samba.node.run("test -e /root/ran").returncode, "it runs no command of the owner"
    assert set(found) == set(bad) == {name for name in shares if samba.ask("anna", name, "ls")}
    assert not [found[name] for name, (_, cause) in bad.items() if cause not in found[name]]
    assert [one.subject.layer for one in samba.refusals(shares, serves=False)] == ["share typo", "share module"]
    for name in bad:
        assert [one.subject.layer for one in samba.refusals(good | {name: shares[name]})] == [f"share {name}"]


def test_one_client_tries_all_shares_that_open(samba):
    shares = {name: Share(write=["anna"]) for name in ("one", "Tom's $(id) -資料", "two words", "hidden$")}
    samba.serve(**shares)
    counting = "/usr/local/bin/smbclient"
    samba.node.write(counting, '#!/bin/sh\necho >>/root/clients; exec /usr/bin/smbclient "$@"\n')
    samba.sh(f"chmod +x {counting}")
    try:
        assert not samba.refusals(shares, thorough=True)
    finally:
        samba.sh(f"rm {counting}")
    assert samba.sh("wc -l </root/clients") == "1"


@pytest.mark.parametrize(
    ("change", "refuses"),
    [
        ("chmod 700 /srv", True),
        ("chmod 750 /srv", True),
        ("chmod 700 /srv/files", True),
        ("chmod 711 /srv", False),
        ("chmod 750 /srv; chgrp $(id -g anna) /srv", False),
        ("chmod 700 /srv; setfacl -m u:anna:x /srv", False),
    ],
)
def test_the_trial_names_a_folder_above_a_share_only_if_it_keeps_users_out(samba, change, refuses):
    shares = {"below": Share(write=["anna"]), "as-root": Share(write=["anna"], options={"force user": "root"})}
    samba.serve(**shares)
    assert not samba.refusals(shares)
    samba.sh(f"getfacl -p /srv /srv/files >/root/rights; {change}")
    try:
        found = samba.refusals(shares)
        refusing = [f"share {name}" for name in shares if samba.ask("anna", name, "ls")]
        assert [one.subject.layer for one in found] == refusing == ["share below"] * refuses
        for one in found:
            samba.sh(shlex.join(one.advice.command))
        assert not samba.ask("anna", "below", "ls")
        assert not samba.refusals(shares)
    finally:
        samba.sh("setfacl --restore /root/rights")


def test_shares_that_have_opened_are_tried_again_only_after_a_change(samba):
    shares = {"audited": Share(options={"vfs objects": "full_audit"})}
    samba.serve(**shares)
    assert not samba.refusals(shares)
    trials = "stat -c %.9Y /run/orchestrate/share-trial.passed"
    before = samba.sh(trials)
    assert not samba.ask("anna", "audited", "put /etc/hosts new")
    assert (samba.refusals(shares), samba.sh(trials)) == ([], before)
    module = samba.sh("ls /usr/lib/*/samba/vfs/full_audit.so")
    samba.sh(f"mv {module} /root")
    try:
        (found,) = samba.refusals(shares)
    finally:
        samba.sh(f"mv /root/full_audit.so {module}")
    assert "full_audit.so" in found.evidence
    assert not samba.refusals(shares)


def test_hundreds_of_shares_are_tried_although_their_settings_fit_into_no_argument(samba):
    shares = {f"project{number}": Share(options={"comment": "x" * 500, "a:b": "y" * 500}) for number in range(200)}
    samba.serve(**shares)
    assert samba.refusals(shares) == []
    assert samba.sh("cat /run/orchestrate/share-trial.passed")


def test_a_share_whose_section_we_begin_again_keeps_the_options_of_its_modules(samba):
    own = "[own]\npath = /srv/files\nvfs objects = recycle\nrecycle:repository = bin = 1\n[next]\nrecycle:touch = yes\n"
    samba.node.write("/root/own.conf", own)
    samba.node.write("/root/ctdb.conf", "; clustering = yes\n")
    hiding = (
        'server_folder=/srv/files/.orchestrate; owners_smb_conf() { cat $conf; }; with_smb_conf() { "$@" -s $conf; }'
    )
    functions = f"{SCRIPT}\n{read_scripts(*MODULE_SCRIPTS, 'subjects/users/hiding.sh')}\n{hiding}"
    samba.serve(team=Share())
    for call in ("share_modules /root/own.conf /srv/files", "hiding_sections"):
        added = samba.node.run(
            "sh", stdin=f"{functions}\nconf=/root/own.conf SHARES=/root/ctdb.conf; {call}", check=True
        ).stdout
        assert "[own]" in added
        samba.node.write("/root/both.conf", own + added)
        shown = samba.sh("testparm -s --section-name=own /root/both.conf")
        assert re.findall(r"recycle:.*", shown) == ["recycle:repository = bin = 1"]


def test_a_share_with_only_a_path_keeps_the_modules_of_smb_conf_and_gets_ours(samba):
    ours = render_samba_conf(stack_config())
    samba.node.write("/root/ours.conf", ours)
    samba.node.write("/root/own.conf", "[global]\nvfs objects = recycle\n")
    functions = f"{SCRIPT}\n{read_scripts(*MODULE_SCRIPTS)}\nSHARES=/root/ours.conf conf=/root/own.conf"
    added = samba.node.run("sh", stdin=f"{functions}; share_modules $conf /opt", check=True).stdout
    printed = {}
    for name, text in (("without", ""), ("with", added)):
        samba.node.write("/root/both.conf", f"[global]\nvfs objects = recycle\n{ours}\n{text}")
        printed[name] = samba.sh("testparm -s /root/both.conf")
    assert "\tvfs objects = full_audit recycle syncops\n" in printed["with"]
    assert [len(list(unreported_shares(text, "/opt", []))) for text in printed.values()] == [1, 0]
