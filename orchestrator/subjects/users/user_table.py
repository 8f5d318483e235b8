"""Reads a table of new users, as a spreadsheet saves it or another server exports it. Pure."""

from __future__ import annotations

import csv
import io
import re
import unicodedata
from collections.abc import Iterator, Sequence
from datetime import date

from attrs import evolve, field, frozen

from orchestrator.config.decode_and_normalize import decode_utf8
from orchestrator.errors import ConfigError
from orchestrator.subjects.users import exported_accounts as exported
from orchestrator.subjects.users.valid_names import HIGHEST_NUMBER, HOW_TO_NAME, why_no_account_name, why_no_password
from orchestrator.text.sanitize import printable

MOST_BYTES, MOST_USERS, MOST_MISTAKES = 4 * 2**20, 2000, 10
HEADINGS = {
    "user": ("user", "username", "login", "loginname", "account", "samaccountname", "benutzer", "benutzername"),
    "password": ("password", "passwort", "kennwort", "initialpassword"),
    "groups": (
        "groups",
        "group",
        "gruppen",
        "gruppe",
        "memberof",
        "groupname",
        "groupnames",
        "usergroup",
        "usergroups",
        "primarygroup",
        "auxiliarygroups",
        "groupgroup",
        "groupnamegroupname",
    ),
    "uid": ("uid", "uidnumber"),
}
"""In small letters, without spaces and signs. A column `name` counts as `user` if there is no other."""
TOTALS = ("total", "totals", "sum", "summe", "gesamt")
FROM_SAMBA = "If the old server has Samba, take what `pdbedit -Lw` prints there"
SPACE_IN_GROUP = "Put a comma between two groups, and '-' between the words of one"
DELIMITERS = ",;\t|"
WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
ROUNDED_NUMBER = re.compile(r"\d([.,]\d+)?E\+\d{2,3}")
"""What a spreadsheet makes of many digits."""
FORMULA_ERROR = re.compile(r"#(NAME\?|NOM\?|N/A|NV|(REF|VALUE|NUM|BEZUG|WERT|ZAHL|DIV/0|ERROR)!)|(Err|Fehler):\d{3}")
"""What it makes of a password that begins with =, + or -, and of a lookup that finds nothing."""


@frozen
class NewUser:
    """A user to be added. `password`: empty if the table has none for this user. `password_hash`: the NT hash
    that it has in place of one."""

    name: str
    password: str = field(default="", repr=False)
    groups: tuple[str, ...] = ()
    uid: int | None = None
    password_hash: str = field(default="", repr=False)


@frozen
class UserTable:
    """The users of a parsed table, and a sentence about each thing in it that does not arrive."""

    users: tuple[NewUser, ...]
    warnings: tuple[str, ...]


@frozen
class _Entry:
    line: int
    user: NewUser
    why_left_out: str = ""
    mistakes: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


@frozen
class _Row:
    line: int
    cells: tuple[str, ...]


def parse_user_table(data: bytes, source: str, today: date) -> UserTable:
    """Parse a CSV file of new users, or the lines of /etc/passwd or of pdbedit. `source`: the file's name, for messages.
    Raises ConfigError, which names the lines that are wrong."""
    text = _decode(data, source)
    entries, notes = _read_colon_lines(text) or _read_table(text, source, today)
    lines, mistakes = dict[str, int](), []
    for one in sorted(entries, key=lambda one: one.line):
        found = [] if one.why_left_out else list(one.mistakes)
        if one.user.name and (first := lines.setdefault(one.user.name.lower(), one.line)) != one.line:
            found.append(f"line {first} has {printable(one.user.name)}, too")
        mistakes += [f"line {one.line}: {mistake}" for mistake in found]
    if mistakes:
        raise ConfigError(_with_lines(f"{source} has mistakes, so no user was added", mistakes))
    users = tuple(one.user for one in entries if not one.why_left_out)
    left_out = [
        f"line {one.line}: {printable(one.user.name)} is not added, because {one.why_left_out}"
        for one in entries
        if one.why_left_out
    ]
    if not 0 < len(users) <= MOST_USERS:
        raise ConfigError(
            _with_lines(f"{source} has {len(users)} users to add, and 1 to {MOST_USERS} are possible", left_out)
        )
    notes += [f"line {one.line}: {note}" for one in entries if not one.why_left_out for note in one.notes]
    return UserTable(users, (*notes, *left_out))


def _with_lines(first: str, lines: Sequence[str]) -> str:
    more = [f"and {len(lines) - MOST_MISTAKES} more"] * (len(lines) > MOST_MISTAKES)
    return "\n  ".join([first, *lines[:MOST_MISTAKES], *more])


def _read_colon_lines(text: str) -> tuple[list[_Entry], list[str]] | None:
    """Return None unless most lines have one such form."""
    lines = {at: _trim(one) for at, one in enumerate(re.split(r"\r\n?|\n", text), 1) if _trim(one)[:1] not in ("", "#")}
    forms = (exported.SMBPASSWD_LINE, exported.PASSWD_LINE, exported.PDBEDIT_LINE)
    form = next(
        (one for one in forms if 2 * sum(bool(one.fullmatch(line)) for line in lines.values()) > len(lines)), None
    )
    if form is None:
        return None
    entries = []
    for at, line in lines.items():
        if (found := form.fullmatch(line)) is None:
            entries.append(_Entry(at, NewUser(""), mistakes=("it has not the form of the other lines",)))
            continue
        cells = {"user": found["user"], "uid": "" if int(found["uid"]) == exported.NO_UID else found["uid"]}
        user = evolve(_user_of(cells), password_hash=exported.hash_of(found))
        entries.append(_Entry(at, user, exported.why_no_person(found), tuple(_mistakes_of_user(user, cells))))
    notes = ["such a list has no groups. Add them with `orchestrate group add`"]
    if form is not exported.SMBPASSWD_LINE:
        notes.append("such a list has no passwords, and does not say who is disabled. That of `pdbedit -Lw` has both")
    return entries, notes


def _read_table(text: str, source: str, today: date) -> tuple[list[_Entry], list[str]]:
    heading, below = _find_heading(re.sub(r"(?m)^# *(?=<(user)?name>;)", "", text), source)  # openmediavault's headings
    columns, titles = _columns(heading, source), [_trim(one) for one in heading.cells]
    groups = [at for at, one in enumerate(titles) if _meaning(one) == "groups"]
    states = {at: kind for at, one in enumerate(titles) if (kind := exported.state_heading(_word(one)))}
    entries = []
    for row in (row for row in below if not _is_comment(row, heading, columns)):
        padded = (*row.cells, *[""] * len(titles))
        cells = {key: padded[at] for key, at in columns.items()} | {"groups": "\n".join(padded[at] for at in groups)}
        notes = []
        if exported.NO_PASSWORD.fullmatch(_trim(cells.get("password", ""))):
            notes.append(f"the password of {_trim(cells['user'])} is a hash or a mask, and is not used")
            del cells["password"]
        user = _user_of(cells)
        entry = _Entry(row.line, user, "", tuple(_mistakes_of_user(user, cells)), tuple(notes))
        if wrong := tuple(_mistakes_of_row(row, heading)):  # its cells may have slipped
            entry = evolve(entry, mistakes=(*wrong, *entry.mistakes))
        else:
            entry = _with_states(entry, [(titles[at], kind, _trim(padded[at])) for at, kind in states.items()], today)
        entries.append(entry)
    rows = [(*map(_trim, row.cells), *[""] * len(titles)) for row in below if not _is_comment(row, heading, columns)]
    unused = {
        one: [row[at] for row in rows]
        for at, one in enumerate(titles)
        if one and at not in (*columns.values(), *groups, *states)
    }
    entries += _doubts_about_columns(
        heading.line, unused, has_unfit_names=any(why_no_account_name(one.user.name) for one in entries)
    )
    ignored = [f'"{printable(one)}"' for one in unused]
    notes = (
        [
            f"the column {ignored[0]} is not used"
            if len(ignored) == 1
            else f"the columns {', '.join(ignored)} are not used"
        ]
        if ignored
        else []
    )
    skipped = (row.line for row in below if _is_comment(row, heading, columns) and any(map(_trim, row.cells[1:])))
    return entries, [*notes, *(f"line {line} is skipped, because it begins with #" for line in skipped)]


def _doubts_about_columns(line: int, unused: dict[str, list[str]], *, has_unfit_names: bool) -> Iterator[_Entry]:
    """Yield a mistake for each unused column that may keep users out, or may have better names for them."""
    for title, cells in unused.items():
        shown = f'the column "{printable(title)}"'
        if has_unfit_names and len(set(cells)) == len(cells) and not any(map(why_no_account_name, cells)):
            doubt = f"{shown} has names that would do. To take them, change its heading to 'user'"
        elif exported.may_be_state(_word(title), cells):
            doubt = (
                f"{shown} may say who cannot log in. Call it 'status', and write 'active' or 'disabled', or remove it"
            )
        else:
            continue
        yield _Entry(line, NewUser(""), mistakes=(doubt,))


def _with_states(entry: _Entry, cells: Sequence[tuple[str, str, str]], today: date) -> _Entry:
    """A user who may not log in is left out. `cells`: each with its heading and its kind."""
    for title, kind, cell in cells:
        said = f'"{printable(title)}" is {repr(cell) if cell else "empty"}'
        try:
            if exported.forbids_login(kind, cell, today):
                return evolve(entry, why_left_out=said)
        except exported.UnclearError as error:
            mistake = f"{said}, which does not tell whether the user may log in. {error}, or remove the column"
            entry = evolve(entry, mistakes=(*entry.mistakes, mistake))
        if kind == exported.EXPIRES and exported.has_end(cell):
            note = f"{said}, but users of the pair do not expire. Remove {entry.user.name} then"
            entry = evolve(entry, notes=(*entry.notes, note))
    return entry


def _decode(data: bytes, source: str) -> str:
    if len(data) > MOST_BYTES:
        raise ConfigError(f"{source} is larger than {MOST_BYTES >> 20} MiB, which no table of users is")
    if data.startswith(WORKBOOKS):
        raise ConfigError(f"{source} is a spreadsheet's own file\n  Save it as 'CSV UTF-8'")
    if data.startswith(b"\x1f\x8b"):
        raise ConfigError(f"{source} is an archive, as only the old server can read it\n  {FROM_SAMBA}")
    text = decode_utf8(data, source, "'CSV UTF-8'")
    if "\0" in text:
        raise ConfigError(f"{source} is no text\n  Save it as 'CSV UTF-8'")
    if re.match(r'\s*(\[\s*)?\{\s*"', text):
        raise ConfigError(f"{source} is JSON\n  Export the users as CSV. {FROM_SAMBA}")
    return text.removesuffix("\x1a")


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
        f"{source} has no column with the heading 'user'\n  Begin it with a line such as: user,password,groups\n"
        "  A list for Synology has user,password,description,email,groups, and one for QNAP user,password,quota,groups\n"
        f"  {FROM_SAMBA}"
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


def _word(heading: str) -> str:
    return re.sub(r"[\W_]", "", unicodedata.normalize("NFC", heading).lower())


def _meaning(heading: str) -> str:
    word = _word(heading)
    return next((key for key, words in HEADINGS.items() if word in words), "name" if word == "name" else "")


def _columns(heading: _Row, source: str) -> dict[str, int]:
    meanings = [_meaning(cell) for cell in heading.cells]
    if "user" not in meanings:
        meanings = ["user" if one == "name" else one for one in meanings]
    if twice := next((key for key in HEADINGS if key != "groups" and meanings.count(key) > 1), ""):
        raise ConfigError(f"{source} has two columns for '{twice}' in line {heading.line}\n  Remove or rename one")
    return {key: meanings.index(key) for key in HEADINGS if key in meanings}


def _trim(cell: str) -> str:
    return "".join(one for one in cell if unicodedata.category(one) != "Cf").strip()


def _user_of(cells: dict[str, str]) -> NewUser:
    groups = (_trim(one).removeprefix("@") for one in exported.split_groups(cells.get("groups", "")))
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


def _mistakes_of_user(user: NewUser, cells: dict[str, str]) -> Iterator[str]:
    if not user.name:
        yield "it has no user's name"
    if user.name.lower() in TOTALS and not user.password:
        yield f"{user.name} looks like the sum of the table. Remove the line, or give this user a password"
    for name in filter(None, (user.name, *user.groups)):
        if name != user.name and exported.UNEXPANDED_LIST.fullmatch(name):
            yield "PowerShell has not written the groups. Select them as @{n='groups';e={$_.MemberOf -join ';'}}"
        elif why := why_no_account_name(name):
            yield f"{why}. {SPACE_IN_GROUP if name != user.name and not why_no_account_name(name.replace(' ', '-')) else HOW_TO_NAME}"
    if _trim(cells.get("uid", "")) and not 0 < (user.uid or 0) <= HIGHEST_NUMBER:
        yield f"a whole number without separators was expected as uid, found {cells['uid']!r}"
    if user.password:
        yield from _mistakes_of_password(user)


def _mistakes_of_password(user: NewUser) -> Iterator[str]:
    if why := why_no_password(user.password):
        yield why
    elif user.password != _trim(user.password):
        yield "the password begins or ends with a space, or has an invisible character. Remove that"
    elif ROUNDED_NUMBER.fullmatch(user.password):
        yield "the password looks like a number that the spreadsheet has rounded. Format its column as text"
    elif FORMULA_ERROR.fullmatch(user.password):
        yield "the password looks like an error of the spreadsheet. Format its column as text, and type it again"
