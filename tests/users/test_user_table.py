"""Tables of users, as people and spreadsheets save them."""

from __future__ import annotations

from datetime import date

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.errors import ConfigError
from orchestrator.subjects.users.password_hash import md4
from orchestrator.subjects.users.user_table import NewUser, parse_user_table

TODAY = date(2030, 5, 17)
PLAIN = 'user,password,groups,uid\nanna,"a,b;""c",sales;board,\nBob,,sales,1005\n'
USERS = (NewUser("anna", 'a,b;"c', ("sales", "board")), NewUser("Bob", "", ("sales",), 1005))
SAVED = {
    "plain": PLAIN.encode(),
    "windows": PLAIN.replace("\n", "\r\n").encode("utf-8-sig"),
    "old-mac": PLAIN.replace("\n", "\r").encode(),
    "tabs": b'User\tPassword\tGroups\tUID\nanna\t"a,b;""c"\tsales, board\nBob\t\tsales\t1005',
    "german": 'sep=;\nName;Benutzername;Kennwort;Gruppen;UID\nA. Müller;anna;"a,b;""c";sales,board;\nB;Bob;;sales;1005,0\n'.encode(),
    "title-and-gaps": f"Our users,,,\n,,,\n{PLAIN},,,\n\n# the end\n".encode(),
    "numbered": b'#,user,password,groups,uid\n1,anna,"a,b;""c",sales;board,\n#2,Bob,,sales,1005\n# the end\n',
    "spaced": 'user, password, groups, uid\nanna\u00a0, "a,b;""c", @sales;board,\nBob, , sales, 1005\n'.encode(),
}


@pytest.mark.parametrize("form", SAVED)
def test_each_form_gives_the_same_users(form):
    assert parse_user_table(SAVED[form], "f", TODAY).users == USERS


@pytest.mark.parametrize("data", [b"user;;\nanna;;\n", b";user\n;anna\n", b"user\t\nanna\t\n#bob\t\n"])
def test_empty_columns_beside_the_only_one_are_ignored(data):
    assert parse_user_table(data, "f", TODAY).users == (NewUser("anna"),)


def test_a_password_in_the_first_column_can_begin_like_a_comment():
    table = parse_user_table(b"password,user\n#1,anna\n# new, since May\n", "f", TODAY)
    assert table.users == (NewUser("anna", "#1"),)


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"anna,secret\n", "no column with the heading 'user'"),
        (b"user\n", "has 0 users"),
        (b"PK\x03\x04", "Save it as 'CSV UTF-8'"),
        (b"user\nanna\nAnna\n", "line 3: line 2 has Anna, too"),
        (b"user\nAnna Schmidt\n", "line 2: the name 'Anna Schmidt' cannot have the character ' '"),
        (b"user,groups\nanna,sales,board\n", "line 2: it has more cells"),
        (b"user,password\n,secret\n", "line 2: it has no user's name"),
        (b"user,password\nanna,secret \n", "begins or ends with a space"),
        (b"user,password\nanna,secr\xe9t\n", "not saved as UTF-8, as its line 2 shows"),
        (b"user,password\nanna,1.23457E+11\n", "rounded"),
        (b"user,password\nanna,1.23456789012346E+017\n", "rounded"),
        (b"user,password\nanna,#NAME?\n", "line 2: the password looks like an error of the spreadsheet"),
        (b"user,password\nanna,Err:509\n", "an error of the spreadsheet"),
        (b'Staff\nuser,password\nanna,"secr"et\n', "line 3: a quotation mark"),
        (b'user,password\nanna,"secret\nbob,other\n', "quotation mark"),
        (b"user;uid\nanna;1.005\n", "a whole number"),
        (b"user,uid\nanna,1005\nTotal,1005\n", "line 3: Total looks like the sum"),
        (b"user,login\nanna,bob\n", "two columns for 'user'"),
        (b"user,groups\nanna,sales board\n", "Put a comma between two groups"),
        (b"user,status\nanna,on leave\n", "'on leave', which does not tell whether the user may log in"),
        (b"user,expires\nanna,01/12/2030\n", "Write a date such as"),
        (b"user,expires\nanna,47000\n", "Write a date such as"),
        (b"user,enabled\nanna,no\n", "line 2: anna is not added"),
        (b"user,enabled\nanna,no\nanna,yes\n", "line 2 has anna, too"),
        (b"user,MemberOf\nanna,Microsoft.ActiveDirectory.Management.ADPropertyValueCollection\n", "-join"),
        (b"anna\tsecret\tSales\tanna@example.org\n", "A list for Synology"),
        (b"\x1f\x8b\x08\x00", "pdbedit -Lw"),
        (b'[{"username": "anna", "locked": true}]', "is JSON"),
        (b"anna:$6$secret:20000:0:99999:7:::\n", "pdbedit -Lw"),
        (b"anna:1000:\nbob:1001:\nsecret\n", "line 3: it has not the form"),
    ],
)
def test_a_mistake_is_named_and_no_password_is_shown(data, words):
    with pytest.raises(ConfigError) as raised:
        parse_user_table(data, "f", TODAY)
    assert words in str(raised.value)
    assert "secr" not in str(raised.value)


HASH, NO_HASH = "8846F7EAEE8FB117AD06BDD830B7586C", "X" * 32
IN_GROUPS = NewUser("anna", groups=("sales", "board"))
EXPORTS = {
    "active-directory": (
        '#TYPE Selected.Microsoft.ActiveDirectory.Management.ADUser\n"Name","SamAccountName","Enabled","MemberOf"\n'
        '"Anna A","anna","True","CN=sales,CN=Users,DC=x,DC=org CN=board,OU=Our Groups,DC=x,DC=org"\n'
        '"Bob B","bob","False","CN=Domain Admins,DC=x"\n',
        IN_GROUPS,
    ),
    "csvde": (
        "sAMAccountName,userAccountControl,accountExpires,memberOf\n"
        'anna,66048,9223372036854775807,"CN=sales,DC=x;CN=board,DC=x"\nbob,514,0,\n',
        IN_GROUPS,
    ),
    "windows-time": ("user,accountExpires\nanna,0\nbob,133000000000000000\n", NewUser("anna")),
    "synology": (
        "Name\tEmail\t2FA Status\tStatus\nanna\t\tDisabled\tNormal\nbob\t\tDisabled\tDeactivated\n",
        NewUser("anna"),
    ),
    "truenas": (
        "username,uid,builtin,locked,smb,group,groups\nanna,3000,false,false,true,sales,board\nbob,3001,false,true,true,,\n",
        NewUser("anna", "", IN_GROUPS.groups, 3000),
    ),
    "ticked": ("Benutzer;Aktiv\nanna;x\nbob;\n", NewUser("anna")),
    "expired": ("user;Gültig bis\nanna;nie\nbob;01.02.2030\n", NewUser("anna")),
    "expired-either-way": ("user,AccountExpirationDate\nanna,\nbob,1/2/2030 12:00:00 AM\n", NewUser("anna")),
    "passwd": (
        "root:x:0:0::/root:/bin/sh\nanna:x:1001:100:Anna,,,:/home/anna:/sbin/nologin\nbob:x:998:998::/:/bin/false\n",
        NewUser("anna", uid=1001),
    ),
    "pdbedit": (
        f"anna:1001:{NO_HASH}:{HASH}:[U          ]:LCT-5F000000:\nbob:1002:{NO_HASH}:{HASH}:[DU         ]:LCT-5F000000:\n"
        f"pc$:1003:{NO_HASH}:{HASH}:[W          ]:LCT-5F000000:\n",
        NewUser("anna", uid=1001, password_hash=HASH),
    ),
}


@pytest.mark.parametrize("form", EXPORTS)
def test_an_account_that_could_not_log_in_is_left_out_and_named(form):
    text, anna = EXPORTS[form]
    table = parse_user_table(text.encode(), "f", TODAY)
    assert table.users == (anna,)
    assert any("bob is not added" in one for one in table.warnings)


def test_openmediavault_has_its_headings_in_a_comment():
    text = "# <username>;<uid>;<tags>;<email>;<password>;<shell>;<group,group,...>;<disallowusermod>\nanna;1001;;;pw;/bin/sh;a,b;0"
    table = parse_user_table(text.encode(), "f", TODAY)
    assert table.users == (NewUser("anna", "pw", ("a", "b"), 1001),)
    assert '"<email>"' in table.warnings[0]


@pytest.mark.parametrize("cell", ["********", "•••", "x", "<hidden>", HASH, f"$6$salt${HASH}", f"{{SSHA}}{HASH}"])
def test_a_hash_or_a_mask_becomes_no_password(cell):
    table = parse_user_table(f"user,password\nanna,{cell}\nbob,$6$-a-day\n".encode(), "f", TODAY)
    assert table.users == (NewUser("anna"), NewUser("bob", "$6$-a-day"))
    assert table.warnings == ("line 2: the password of anna is a hash or a mask, and is not used",)


def test_an_end_that_is_yet_to_come_is_named():
    table = parse_user_table(b"user,expires\nanna,2030-12-01\n", "f", TODAY)
    assert table.users == (NewUser("anna"),)
    assert "do not expire" in table.warnings[0]


@settings(derandomize=True, max_examples=200, deadline=None)
@given(st.lists(st.sampled_from([*',;\t"\n\r #é', "user", "password", "uid", "groups", "anna", "7"])).map("".join))
def test_any_text_gives_named_users_or_a_message(text):
    try:
        table = parse_user_table(text.encode(), "f", TODAY)
    except ConfigError:
        return
    assert all(one.name and one.name in text for one in table.users)


def test_md4_gives_the_digests_of_its_standard():
    assert md4(b"").hex() == "31d6cfe0d16ae931b73c59d7e0c089c0"
    assert md4(b"1234567890" * 8).hex() == "e33b4ddc9c38f2199c3e7b164fcc0536"


@pytest.mark.parametrize(
    "row", ["Estado\nbob;bobs-word;Bloqueado", "Stato\nbob;x1;attivo\neve;x2;non attivo", "Можно\nbob;x1;0"]
)
def test_a_column_that_may_keep_users_out_has_to_be_explained(row):
    with pytest.raises(ConfigError, match="may say who cannot log in"):
        parse_user_table(f"user;password;{row}".encode(), "f", TODAY)


def test_another_column_is_offered_if_the_names_are_full_names():
    with pytest.raises(ConfigError, match='the column "benutzer_id" has names that would do'):
        parse_user_table("Name,benutzer_id\nAnna Müller,amueller\nBob Roth,broth\n".encode(), "f", TODAY)
