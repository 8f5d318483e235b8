"""Reads a table of new users, as a spreadsheet saves it. Pure."""

from __future__ import annotations

import codecs
import csv
import io
import re
import unicodedata
from collections.abc import Iterator, Sequence

from attrs import field, frozen

from orchestrator.errors import ConfigError
from orchestrator.file_server.users.valid_names import HIGHEST_NUMBER, HOW_TO_NAME, why_no_account_name, why_no_password

MOST_BYTES, MOST_USERS, MOST_MISTAKES = 4 * 2**20, 2000, 10
HEADINGS = {
    "user": ("user", "username", "login", "loginname", "account", "samaccountname", "benutzer", "benutzername"),
    "password": ("password", "passwort", "kennwort", "initialpassword"),
    "groups": ("groups", "group", "gruppen", "gruppe"),
    "uid": ("uid", "uidnumber"),
}
"""In small letters, without spaces and signs. A column `name` counts as `user` if there is no other."""
TOTALS = ("total", "totals", "sum", "summe", "gesamt")
DELIMITERS = ",;\t|"
WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
ROUNDED_NUMBER = re.compile(r"\d([.,]\d+)?E\+\d{2,3}")
"""What a spreadsheet makes of many digits."""
FORMULA_ERROR = re.compile(r"#(NAME\?|NOM\?|N/A|NV|(REF|VALUE|NUM|BEZUG|WERT|ZAHL|DIV/0|ERROR)!)|(Err|Fehler):\d{3}")
"""What it makes of a password that begins with =, + or -, and of a lookup that finds nothing."""


@frozen
class NewUser:
    """A user to be added. `password`: empty if the table has none for this user."""

    name: str
    password: str = field(default="", repr=False)
    groups: tuple[str, ...] = ()
    uid: int | None = None


@frozen
class UserTable:
    """The users of a parsed table, and what was not read. `ignored`: the headings of the other columns. `skipped`: the
    lines that are comments, but have several cells."""

    users: tuple[NewUser, ...]
    ignored: tuple[str, ...]
    skipped: tuple[int, ...]


@frozen
class _Row:
    line: int
    cells: tuple[str, ...]


def parse_user_table(data: bytes, source: str) -> UserTable:
    """Parse a CSV file of new users. `source`: the file's name, for messages. Raises ConfigError, which names the lines
    that are wrong."""
    text, is_unicode = _decode(data, source)
    heading, below = _find_heading(text, source)
    columns = _columns(heading, source)
    rows = [row for row in below if not _is_comment(row, heading, columns)]
    if not 0 < len(rows) <= MOST_USERS:
        raise ConfigError(f"{source} has {len(rows)} users below its headings, and 1 to {MOST_USERS} are possible")
    users, mistakes, lines = [], [], dict[str, int]()
    for row in rows:
        cells = {key: row.cells[at] if at < len(row.cells) else "" for key, at in columns.items()}
        user = _user_of(cells)
        found = [*_mistakes_of_row(row, heading), *_mistakes_of_user(user, cells, is_unicode=is_unicode)]
        if user.name and (first := lines.setdefault(user.name.lower(), row.line)) != row.line:
            found.append(f"line {first} has {user.name}, too")
        users.append(user)
        mistakes += [f"line {row.line}: {one}" for one in found]
    if mistakes:
        more = [f"and {len(mistakes) - MOST_MISTAKES} more"] * (len(mistakes) > MOST_MISTAKES)
        raise ConfigError(
            "\n  ".join([f"{source} has mistakes, so no user was added", *mistakes[:MOST_MISTAKES], *more])
        )
    ignored = (_trim(one) for at, one in enumerate(heading.cells) if at not in columns.values())
    skipped = (row.line for row in below if _is_comment(row, heading, columns) and any(map(_trim, row.cells[1:])))
    return UserTable(tuple(users), tuple(filter(None, ignored)), tuple(skipped))


def _decode(data: bytes, source: str) -> tuple[str, bool]:
    """Decode the file. Returns the text, and whether its letters beyond ASCII are certain."""
    if len(data) > MOST_BYTES:
        raise ConfigError(f"{source} is larger than {MOST_BYTES >> 20} MiB, which no table of users is")
    if data.startswith(WORKBOOKS):
        raise ConfigError(f"{source} is a spreadsheet's own file\n  Save it as 'CSV UTF-8'")
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        text, is_unicode = data.decode("utf-16" if is_wide else "utf-8-sig"), True
    except UnicodeDecodeError:
        text, is_unicode = data.decode("cp1252", "replace"), False
    if "\0" in text:
        raise ConfigError(f"{source} is no text\n  Save it as 'CSV UTF-8'")
    return text.removesuffix("\x1a"), is_unicode


def _find_heading(text: str, source: str) -> tuple[_Row, list[_Row]]:
    """The row with the most known headings, by whichever delimiter, and the rows below it. Titles may stand above it."""
    readings = {delimiter: _rows(text, delimiter) for delimiter in DELIMITERS}
    found = []
    for rows, error in readings.values():
        counts = [_known_headings(row) for row in rows]
        if known := max(counts, default=0):
            at = counts.index(known)
            found.append(((known, not error, len(rows[at].cells)), rows[at], rows[at + 1 :], error))
    if found:
        _, heading, below, error = max(found, key=lambda one: one[0])
        if not error:
            return heading, below
    else:
        first_line = text.partition("\n")[0]
        error = next((one for delimiter, (_, one) in readings.items() if one and delimiter in first_line), "")
    if error:
        raise ConfigError(f"{source} has mistakes, so no user was added\n  {error}")
    raise ConfigError(
        f"{source} has no column with the heading 'user'\n  Begin it with a line such as: user,password,groups"
    )


def _known_headings(row: _Row) -> int:
    """Count the known headings in a row; 0 if the row cannot be the headings. A lone "#" heads a column of row
    numbers."""
    known = {_meaning(cell) for cell in row.cells} - {""}
    is_comment = row.cells[0].startswith("#") and _trim(row.cells[0]) != "#"
    return len(known) if known & {"user", "name"} and not is_comment else 0


def _rows(text: str, delimiter: str) -> tuple[list[_Row], str]:
    """The rows up to the first one that cannot be read, and its mistake.

    Spaces behind each delimiter of the headings are a habit of the writer, and so are no part of the cells."""
    spaced = re.search(rf"(?i)\b(user|name|login)\w*\"?{re.escape(delimiter)} ", text) is not None
    reader = csv.reader(io.StringIO(text, newline=""), delimiter=delimiter, skipinitialspace=spaced, strict=True)
    rows, last_line = list[_Row](), 0
    try:
        for cells in reader:
            last_line = reader.line_num
            if any(map(_trim, cells)):
                rows.append(_Row(last_line, tuple(cells)))
    except csv.Error:
        return rows, f"line {last_line + 1}: a quotation mark is not closed, or stands inside a cell"
    return rows, ""


def _is_comment(row: _Row, heading: _Row, columns: dict[str, int]) -> bool:
    """Whether a row is a comment. A password or a row number may begin with "#", too, but its row has a valid user
    name."""
    if not row.cells[0].startswith("#"):
        return False
    may_be_cell = columns.get("password") == 0 or _trim(heading.cells[0]) == "#"
    name = _trim(row.cells[columns["user"]]) if columns["user"] < len(row.cells) else ""
    return not may_be_cell or bool(why_no_account_name(name))


def _meaning(heading: str) -> str:
    word = re.sub(r"[\W_]", "", heading.lower())
    return next((key for key, words in HEADINGS.items() if word in words), "name" if word == "name" else "")


def _columns(heading: _Row, source: str) -> dict[str, int]:
    meanings = [_meaning(cell) for cell in heading.cells]
    if "user" not in meanings:
        meanings = ["user" if one == "name" else one for one in meanings]
    if twice := next((key for key in HEADINGS if meanings.count(key) > 1), ""):
        raise ConfigError(f"{source} has two columns for '{twice}' in line {heading.line}\n  Remove or rename one")
    return {key: meanings.index(key) for key in HEADINGS if key in meanings}


def _trim(cell: str) -> str:
    return "".join(one for one in cell if unicodedata.category(one) != "Cf").strip()


def _user_of(cells: dict[str, str]) -> NewUser:
    groups = (_trim(one).removeprefix("@") for one in re.split(r"[,;|\r\n]", cells.get("groups", "")))
    number = re.fullmatch(r"([0-9]{1,10})([.,]0+)?", _trim(cells.get("uid", "")))
    password = cells.get("password", "") if _trim(cells.get("password", "")) else ""
    return NewUser(
        _trim(cells["user"]), password, tuple(dict.fromkeys(filter(None, groups))), number and int(number[1])
    )


def _mistakes_of_row(row: _Row, heading: _Row) -> Iterator[str]:
    if any(map(_trim, row.cells[_width(heading.cells) :])):
        yield "it has more cells than there are headings. Put a cell that has the delimiter in quotation marks"


def _width(cells: Sequence[str]) -> int:
    return max(at + 1 for at, one in enumerate(cells) if _trim(one))


def _mistakes_of_user(user: NewUser, cells: dict[str, str], *, is_unicode: bool) -> Iterator[str]:
    if not user.name:
        yield "it has no user's name"
    if user.name.lower() in TOTALS and not user.password:
        yield f"{user.name} looks like the sum of the table. Remove the line, or give this user a password"
    for name in filter(None, (user.name, *user.groups)):
        if why := why_no_account_name(name):
            yield f"{why}. {HOW_TO_NAME}"
    if _trim(cells.get("uid", "")) and not 0 < (user.uid or 0) <= HIGHEST_NUMBER:
        yield f"a whole number without separators was expected as uid, found {cells['uid']!r}"
    if not user.password:
        return
    if why := why_no_password(user.password):
        yield why
    elif user.password != _trim(user.password):
        yield "the password begins or ends with a space, or has an invisible character. Remove that"
    elif not (is_unicode or user.password.isascii()):
        yield "the password has a letter that depends on the file's encoding. Save the file as 'CSV UTF-8'"
    elif ROUNDED_NUMBER.fullmatch(user.password):
        yield "the password looks like a number that the spreadsheet has rounded. Format its column as text"
    elif FORMULA_ERROR.fullmatch(user.password):
        yield "the password looks like an error of the spreadsheet. Format its column as text, and type it again"
