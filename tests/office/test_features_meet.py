"""Single faults between the bin, the versions, restores and rights, on real Samba with the real guard."""

import json
import subprocess
import sys
import time

import pytest

from fixtures.clients.office_model import PASSWORD
from fixtures.lab.system import wait_until
from orchestrator.cli import main
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.reports import parse_answer
from orchestrator.text.node_parts import PLACES
from states.subjects.ransomware.incident import Client, RansomwareIncident, Touch
from states.subjects.versions.problems import cut_off_problem
from tests.office.office_support import container_office

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
OWNERS_BIN = 'options = {"vfs objects" = "recycle", "recycle:repository" = ".Trash", "recycle:keeptree" = "yes"}\n'


@pytest.fixture(scope="module")
def office(tmp_path_factory):
    """The share's options ask for a bin that would take the files of only one user."""
    with container_office(tmp_path_factory.mktemp("office"), OWNERS_BIN) as made:
        yield made


def can(office, user, commands):
    said = subprocess.run(
        office.pair.client("smbclient", user, PASSWORD, "-c", commands, share=office.share),
        capture_output=True,
        text=True,
        check=False,
    )
    return "NT_STATUS" not in said.stdout + said.stderr


def close(office, path, user="anna"):
    acl = path, "--set", f"ACL:{user}:ALLOWED/0/FULL"
    subprocess.run(office.pair.client("smbcacls", "boss", PASSWORD, *acl, share=office.share), check=True)


def catch_up(office):
    office.catch_up(lambda name, _: can(office, "anna", f"mkdir {name}") and close(office, name))


def version(office):
    office.take_version()
    return office.versions()[-1]


def reads(office, user, path, at=None):
    return can(office, user, f'get "{f"@GMT-{places.stamp_of(at)}/" if at else ""}{path}" /dev/null')


def restore(office, path, *words):
    return office.type("versions", "restore", f"{office.share}/{path}", "--yes", *words)


def test_a_restore_leaves_closed_what_was_closed_since_unless_the_owner_asks(office):
    assert can(
        office, "anna", "mkdir r; mkdir r/hr; put /etc/hosts r/hr/pay; put /etc/hosts r/letter; put /etc/hosts r/note"
    )
    at = format_time(version(office))
    for path in ("r/hr", "r/note"):
        close(office, path)
    assert can(office, "anna", "del r/letter; put /etc/passwd r/note")
    said = restore(office, "r", "--at", at)
    assert [reads(office, "bob", f"r/{one}") for one in ("letter", "hr/pay", "note")] == [True, False, False]
    assert office.on_node(f"cmp /etc/hosts {office.folder}/r/note 2>&1; true") == "", said
    restore(office, "r", "--at", at, "--to", f"{office.share}/copy")
    assert [reads(office, "bob", f"copy/{one}") for one in ("letter", "hr/pay", "note")] == [True, False, False]
    restore(office, "r", "--at", at, "--old-rights")
    assert reads(office, "bob", "r/hr/pay")


def test_a_withdrawn_right_ends_in_the_versions_under_each_former_name(office):
    assert can(
        office,
        "anna",
        "mkdir w; mkdir w/hr; " + "".join(f"put /etc/hosts w/{one};" for one in ("moved", "renamed", "open")),
    )
    before = version(office)
    close(office, "w/hr")
    assert can(office, "anna", "rename w/moved w/hr/moved; rename w/renamed w/other; rename w/open w/still-open")
    catch_up(office)
    close(office, "w/other")
    after = version(office)
    assert wait_until(lambda: not reads(office, "bob", "w/renamed", before), 30)
    assert [reads(office, "bob", f"w/{one}", before) for one in ("moved", "open")] == [False, True]
    assert (reads(office, "anna", "w/other", after), reads(office, "bob", "w/other", after)) == (True, False)
    done = restore(office, "w", "--at", format_time(before))
    assert sorted(one["path"] for one in done["names"] if one["action"] == "closed") == [
        "described/w/moved",
        "described/w/renamed",
    ]
    assert (reads(office, "bob", "w/moved"), reads(office, "boss", "w/moved"), reads(office, "bob", "w/open")) == (
        False,
        True,
        True,
    )


def test_everyday_work_hides_nothing(office):
    assert can(office, "anna", "mkdir e; put /etc/hosts e/offer.xlsx; put /etc/hosts e/again")
    close(office, "e/offer.xlsx", "S-1-22-2-60999")
    catch_up(office)
    at = version(office)
    assert can(
        office, "bob", "put /etc/passwd e/A1B2C3D4; rename e/offer.xlsx e/3F2A91C0.tmp; rename e/A1B2C3D4 e/offer.xlsx"
    )
    assert can(office, "bob", "del e/3F2A91C0.tmp; del e/again; put /etc/passwd e/again; rename e f")
    catch_up(office)
    assert (reads(office, "carl", "e/offer.xlsx", at), reads(office, "carl", "e/again", at)) == (True, True)
    assert office.on_node("ls /srv/files/.orchestrate/bin/all/e").split() == ["again"]


def test_the_bin_keeps_each_users_file_and_each_state_of_a_long_name(office):
    name = "n" * 250
    for user, text in (("anna", "hosts"), ("bob", "passwd")):
        assert can(office, user, f"put /etc/{text} {name}; del {name}")
        catch_up(office)
    for text in ("passwd", "hosts"):
        assert restore(office, name)["from_bin"] == 1
        office.on_node(f"cd {office.folder} && cmp /etc/{text} {name} && rm {name}")


def test_a_file_of_a_closed_folder_that_no_version_has_comes_back_closed(office):
    assert can(office, "anna", "mkdir young; put /etc/hosts young/pay")
    close(office, "young")
    assert can(office, "anna", "deltree young")
    catch_up(office)
    assert restore(office, "young/pay")["from_bin"] == 1
    assert (reads(office, "bob", "young/pay"), reads(office, "boss", "young/pay")) == (False, True)


def test_a_file_from_the_bin_gets_its_folder_as_the_last_version_has_it(office):
    office.on_node(f"install -d -m 700 -o anna {office.folder}/by-root")
    version(office)
    assert can(office, "anna", "put /etc/hosts by-root/pay; deltree by-root")
    assert restore(office, "by-root/pay")["from_bin"] == 1
    assert (reads(office, "bob", "by-root/pay"), reads(office, "anna", "by-root/pay")) == (False, True)


def test_a_file_that_is_nowhere_has_its_fate_told(office, capsys):
    assert can(office, "bob", "put /etc/hosts draft; rename draft final")
    catch_up(office)
    with pytest.raises(SystemExit):
        main(["-c", str(office.pair.path), "versions", "restore", "described/draft"])
    assert "bob has moved described/draft to described/final" in capsys.readouterr().err


def test_a_document_that_a_full_share_has_cut_off_is_named_until_it_is_saved_again(office):
    def cut_off():
        report = office.on_node(f"touch {places.CHANGED_FILE}; cut -d ' ' -f 2- {places.REPORT_FILE}")
        problem = cut_off_problem("r0", [parse_answer("", f"report {report}").report], str)
        return problem and problem.evidence

    folder = f"{office.folder}/small"
    office.on_node(
        f"mkdir {folder} && mount -t tmpfs -o size=1M,mode=777 small {folder} && head -c 3M /dev/zero >/run/large"
    )
    assert can(office, "anna", "put /etc/hosts small/report")
    version(office)
    catch_up(office)
    assert not can(office, "anna", "put /run/large small/report; put /run/large small/new")
    assert wait_until(lambda: cut_off() == "'files/all/small/report' (anna)", 60, 0.5)
    assert can(office, "anna", "put /etc/passwd small/report")
    assert wait_until(lambda: not cut_off(), 60, 0.5)


def test_the_bin_can_be_emptied(office):
    assert can(
        office, "anna", "mkdir b; put /etc/hosts b/x; del b/x; put /etc/hosts b/x; del b/x; put /etc/hosts y; del y"
    )
    assert office.type("versions", "empty-bin", f"{office.share}/b", "--yes")["deleted"] == 2
    assert (restore(office, "b/x"), restore(office, "y")["from_bin"]) == (None, 1)


def test_the_restore_after_ransomware_takes_young_files_from_the_bin(office):
    office.on_node(
        "seq -f 'line %g of the letter' 900 >/run/old; seq -f 'new line %g' 900 >/run/new; head -c 13000 /dev/urandom >/run/noise"
    )
    assert can(office, "anna", "mkdir x; put /run/old x/edited.txt")
    version(office)
    assert can(office, "anna", "put /run/new x/edited.txt; put /run/new x/young.txt")
    began, names = time.time(), ("edited.txt", "young.txt")
    assert can(office, "bob", "".join(f"put /run/noise x/{one}.locked; del x/{one};" for one in names))
    touches = tuple(Touch(time.time(), f"files/all/x/{one}{end}", "") for one in names for end in (".locked", ""))
    incident = RansomwareIncident(
        "one", time.time(), began, office.pair.first.name, Client("bob", "127.0.0.1"), 2, (), touches=touches
    )
    request = json.dumps({"incidents": [incident.to_json()], "writes": True, "compares": True})
    print(office.pair.first.run('"$@"', *places.on_node_program("ransomware"), "undo", request, check=True).stdout)
    assert office.on_node(
        f"cd {office.folder}/x && cmp edited.txt /run/new && cmp young.txt /run/new && ls"
    ).split() == list(names)


def test_a_program_from_an_old_server_runs(office):
    office.on_node(f"install -m 664 -g smb-shares /bin/true {office.folder}/ledger.exe")
    opens = (
        "import smbclient; smbclient.open_file(r'\\\\127.0.0.1\\described\\ledger.exe', 'rb', desired_access=0x21, "
        f"username='anna', password='{PASSWORD}').close()"
    )
    subprocess.run([*office.enter, sys.executable, "-c", opens], check=True)


def test_a_new_password_ends_the_sessions_of_the_old_one(office):
    office.on_node(f"mkdir -p -m 777 {office.folder}/watched")
    with office.pair.session("carl", PASSWORD, office.share) as client:
        office.pair.type("user password carl", PASSWORD)
        assert client.wait(60) is not None


def test_the_program_for_the_room_works_in_a_folder_that_only_the_forced_group_enters(office):
    as_smbd = "setpriv --reuid=anna --rgid=0 --egid=60999 --clear-groups"
    said = office.on_node(
        f"cd {office.folder} && {as_smbd} {PLACES['FREE_ROOM_PROGRAM']} . 2>&1; stat -f -c '%b %S' ."
    ).split()
    assert (len(said), int(said[0])) == (4, int(said[2]) * int(said[3]) // 1024)
