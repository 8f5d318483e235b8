"""Tables of users, as people and spreadsheets save them."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.errors import ConfigError
from orchestrator.file_server.users.password_hash import md4
from orchestrator.file_server.users.user_table import NewUser, parse_user_table

PLAIN = 'user,password,groups,uid\nanna,"a,b;""c",sales;board,\nBob,,sales,1005\n'
USERS = (NewUser("anna", 'a,b;"c', ("sales", "board")), NewUser("Bob", "", ("sales",), 1005))
SAVED = {
    "plain": PLAIN.encode(),
    "windows": PLAIN.replace("\n", "\r\n").encode("utf-8-sig"),
    "old-mac": PLAIN.replace("\n", "\r").encode(),
    "unicode-text": 'User\tPassword\tGroups\tUID\nanna\t"a,b;""c"\tsales, board\nBob\t\tsales\t1005'.encode("utf-16"),
    "german": 'sep=;\nName;Benutzername;Kennwort;Gruppen;UID\nA. Müller;anna;"a,b;""c";sales,board;\nB;Bob;;sales;1005,0\n'.encode(
        "cp1252"
    ),
    "title-and-gaps": f"Our users,,,\n,,,\n{PLAIN},,,\n\n# the end\n".encode(),
    "numbered": b'#,user,password,groups,uid\n1,anna,"a,b;""c",sales;board,\n#2,Bob,,sales,1005\n# the end\n',
    "spaced": 'user, password, groups, uid\nanna\u00a0, "a,b;""c", @sales;board,\nBob, , sales, 1005\n'.encode(),
}


@pytest.mark.parametrize("form", SAVED)
def test_each_form_gives_the_same_users(form):
    assert parse_user_table(SAVED[form], "f").users == USERS


@pytest.mark.parametrize("data", [b"user;;\nanna;;\n", b";user\n;anna\n", b"user\t\nanna\t\n#bob\t\n"])
def test_empty_columns_beside_the_only_one_are_ignored(data):
    assert parse_user_table(data, "f").users == (NewUser("anna"),)


def test_a_password_in_the_first_column_can_begin_like_a_comment():
    table = parse_user_table(b"password,user\n#1,anna\n# new, since May\n", "f")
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
        (b"user,password\nanna,secr\xe9t\n", "depends on the file's encoding"),
        (b"user,password\nanna,1.23457E+11\n", "rounded"),
        (b"user,password\nanna,1.23456789012346E+017\n", "rounded"),
        (b"user,password\nanna,#NAME?\n", "line 2: the password looks like an error of the spreadsheet"),
        (b"user,password\nanna,Err:509\n", "an error of the spreadsheet"),
        (b'Staff\nuser,password\nanna,"secr"et\n', "line 3: a quotation mark"),
        (b'user,password\nanna,"secret\nbob,other\n', "quotation mark"),
        (b"user;uid\nanna;1.005\n", "a whole number"),
        (b"user,uid\nanna,1005\nTotal,1005\n", "line 3: Total looks like the sum"),
        (b"user,login\nanna,bob\n", "two columns for 'user'"),
    ],
)
def test_a_mistake_is_named_and_no_password_is_shown(data, words):
    with pytest.raises(ConfigError) as raised:
        parse_user_table(data, "f")
    assert words in str(raised.value)
    assert "secr" not in str(raised.value)


@settings(derandomize=True, max_examples=200, deadline=None)
@given(st.lists(st.sampled_from([*',;\t"\n\r #é', "user", "password", "uid", "groups", "anna", "7"])).map("".join))
def test_any_text_gives_named_users_or_a_message(text):
    try:
        table = parse_user_table(text.encode(), "f")
    except ConfigError:
        return
    assert all(one.name and one.name in text for one in table.users)


def test_md4_gives_the_digests_of_its_standard():
    assert md4(b"").hex() == "31d6cfe0d16ae931b73c59d7e0c089c0"
    assert md4(b"1234567890" * 8).hex() == "e33b4ddc9c38f2199c3e7b164fcc0536"
