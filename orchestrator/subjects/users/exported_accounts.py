"""What another server's list of users says about an account: whether it may log in, its groups, and its password. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime

from orchestrator.subjects.users.password_hash import nt_hash_of

ENABLED, DISABLED, STATUS, CONTROL, EXPIRES = "enabled", "disabled", "status", "control", "expires"
STATE_HEADINGS = {
    ENABLED: "enabled enable isenabled accountenabled active isactive aktiv aktiviert smb sambaauthentication",
    DISABLED: "disabled disable isdisabled accountdisabled passworddisabled inactive deactivated suspended blocked locked "
    "lockedout accountlocked expired accountexpired deleted builtin deaktiviert inaktiv gesperrt abgelaufen",
    STATUS: "status accountstatus userstatus accountstate kontostatus",
    CONTROL: "useraccountcontrol",
    EXPIRES: "expires expire expiry expiration expirydate expirationdate accountexpires accountexpirationdate validuntil "
    "enddate ablauf ablaufdatum gültigbis",
}
"""In small letters, without spaces and signs."""
HARMLESS_HEADING = re.compile(
    r"name|mail|phone|tel|mobil|fax|descri|beschreib|comment|kommentar|note|notiz|bemerk|depart|abteil|title|titel|office|büro"
    r"|room|raum|compan|firma|organi|city|ort|street|stra|countr|land|zip|plz|address|adress|quota|home|shell|gecos|path|pfad"
    r"|creat|erstellt|last|letzte|modif|changed|2fa|mfa|usermod|manager|langu|sprache|^(no|nr|id|ou|dn|cn|sn|gid|sid|)$|id$|number|nummer"
)
"""Parts of headings whose columns keep no user out."""
YES, NO = "true yes y 1 x on ja j wahr ✓ ✔ check", "false no n 0 off nein falsch -"
ON = "normal ok active enabled activated unlocked aktiv aktiviert"
OFF = "disabled disable inactive deactivated suspended blocked locked lockedout expired deleted deaktiviert inaktiv gesperrt abgelaufen"
NEVER = "never nie niemals none always unlimited unbegrenzt n/a - -- 0 -1 9223372036854775807"
DISABLED_OR_LOCKED = 0x2 | 0x10  # bits of Active Directory's userAccountControl
WINDOWS_EPOCH_SECONDS = 11_644_473_600

NO_PASSWORD = re.compile(
    r"""!*\$(\d[a-z]?|y|gy|apr1|md5|sha1|NT|argon2\w*|pbkdf2[\w-]*|scrypt)\$\S{16,}
    | \{(S?SHA\d*|S?MD5|CRYPT|NT|PBKDF2[\w-]*|ARGON2\w*)\}\S+ | pbkdf2_\w+\$\S+
    | [0-9a-f]{32}(:[0-9a-f]{32})? | [0-9a-f]{40} | [0-9a-f]{64} | [0-9a-f]{128}
    | [*•●·!?\#-]+ | x | x{3,} | n/a | null | none | [<(\[](hidden|none|null|redacted|encrypted|not\ set|unchanged)[>)\]]
    | System\.Security\.SecureString | System\.Byte\[\]""",
    re.VERBOSE | re.IGNORECASE,
)
"""What lists have in the place of a password: a hash, or a mask."""
UNEXPANDED_LIST = re.compile(r"System\.(Object|String)\[\]|System\.Collections\.\S+|Microsoft\.ActiveDirectory\.\S+")
"""What PowerShell's Export-Csv writes for a list."""

PASSWD_LINE = re.compile(r"(?P<user>[^:]+):[^:]*:(?P<uid>\d+):\d+:[^:]*:[^:]*:(?P<shell>[^:]*)")
SMBPASSWD_LINE = re.compile(r"(?P<user>[^:]+):(?P<uid>\d+):[^:]{32}:(?P<hash>[^:]{32}):\[(?P<flags>[A-Z ]+)\]:.*")
PDBEDIT_LINE = re.compile(r"(?P<user>[^:,;\t|]+):(?P<uid>\d+):[^:]*")
"""Lines of /etc/passwd, of `pdbedit -Lw`, and of `pdbedit -L`."""
NO_UID = 2**32 - 1


class UnclearError(ValueError):
    """A cell that may or may not let its user in. The text says what to write."""


def state_heading(word: str) -> str:
    """Return what a heading says about logging in, or ""."""
    return next((kind for kind, words in STATE_HEADINGS.items() if word in words.split()), "")


def may_be_state(word: str, cells: Sequence[str]) -> bool:
    """Whether a column with an unknown heading looks as if it said who may log in: it has a few different short words."""
    values = {one.lower() for one in cells if one}
    are_words = all(re.fullmatch(r"[^\W\d]+([ -][^\W\d]+)?|[01]|\W", one) for one in values)
    return not HARMLESS_HEADING.search(word) and 0 < len(values) <= 4 and are_words


def forbids_login(kind: str, cell: str, today: date) -> bool:
    """Whether a cell of such a column says that its user cannot log in. Raises UnclearError."""
    word = cell.lower().replace(" ", "")
    if kind == EXPIRES:
        return has_end(cell) and _has_ended(cell, today)
    if kind == CONTROL and word.isascii() and word.isdigit() and len(word) < 12:
        return bool(int(word) & DISABLED_OR_LOCKED)
    if word in (*ON.split(), *OFF.split()):
        return word in OFF.split()
    if not word:  # people tick the users who are meant
        return kind == ENABLED
    if kind in (ENABLED, DISABLED) and word in (*YES.split(), *NO.split()):
        return (word in YES.split()) == (kind == DISABLED)
    raise UnclearError("Write 'active' or 'disabled'")


def has_end(cell: str) -> bool:
    """Whether a cell of a column of expiry dates has one."""
    return cell.lower() not in ("", *NEVER.split())


def _has_ended(cell: str, today: date) -> bool:
    ended = {day <= today for day in _readings_of_date(cell)}
    if len(ended) != 1:
        raise UnclearError("Write a date such as 2030-05-17, or 'never'")
    return ended.pop()


def _readings_of_date(cell: str) -> Iterator[date]:
    """With slashes, the day or the month can stand first."""
    if re.fullmatch(r"[0-9]{18}", cell):
        yield datetime.fromtimestamp(int(cell) // 10**7 - WINDOWS_EPOCH_SECONDS, UTC).date()
    readings = []
    if found := re.match(r"([0-9]{4})[-/.]([0-9]{1,2})[-/.]([0-9]{1,2})(?![0-9])", cell):
        readings = [(found[1], found[2], found[3])]
    elif found := re.match(r"([0-9]{1,2})([-/.])([0-9]{1,2})\2([0-9]{4})(?![0-9])", cell):
        readings = [(found[4], found[3], found[1]), *[(found[4], found[1], found[3])] * (found[2] != ".")]
    for reading in readings:
        with suppress(ValueError):  # no such month
            yield date(*map(int, reading))


def split_groups(cell: str) -> list[str]:
    """Split a cell of groups. Of a directory's distinguished name, the first part is the group."""
    groups: list[str] = []
    for part in re.split(r"[;|\r\n]", re.sub(r"(?i)(dc=[\w-]+)[, ]+(?=cn=)", r"\1;", cell)):
        found = re.match(r"(?i)\s*cn=((?:\\.|[^,\\])*)", part)
        groups += [found[1]] if found else part.split(",")
    return groups


def why_no_person(line: re.Match[str]) -> str:
    """Return why the account of a line with colons is not to be added, or ""."""
    found, uid = line.groupdict(), int(line["uid"])
    if set(flags := found.get("flags", "")) & set("DL"):
        return "the list says that it is disabled or locked"
    if set(flags) & set("WSI") or line["user"].endswith("$"):
        return "it is a machine's account"
    has_no_login = found.get("shell", "").endswith(("nologin", "false"))  # some systems number people from 500 on
    is_system = uid < 500 or 60_000 <= uid <= 65_535 or (uid < 1000 and has_no_login)
    return "it is an account of the system" if is_system else ""


def hash_of(line: re.Match[str]) -> str:
    """Return the NT hash of the password that a line of `pdbedit -Lw` has, or ""."""
    text = line.groupdict().get("hash", "").upper()
    return text if re.fullmatch("[0-9A-F]{32}", text) and text != nt_hash_of("") else ""
