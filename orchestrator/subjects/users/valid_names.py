"""What a new name or password may be. Pure."""

from __future__ import annotations

import re

LONGEST_NAME = 32
LONGEST_PASSWORD_BYTES = 254
"""Samba's tools read no longer line."""
SHORTEST_PASSWORD = 8
"""In characters, as NIST SP 800-63B has it."""
HIGHEST_NUMBER = 2**31 - 1
HOW_TO_NAME = "Begin with a letter from a to z or A to Z, and go on with such letters, digits, '.', '-' and '_'"


def why_no_account_name(name: str) -> str:
    """Return why a user or a group cannot have this name; "" if it can."""
    if wrong := re.search(r"^[^A-Za-z_]|[^A-Za-z0-9._-]", name):
        return f"the name {name!r} cannot {'have' if wrong.start() else 'begin with'} the character {wrong[0]!r}"
    if not 0 < len(name) <= LONGEST_NAME:
        return f"the name {name!r} has {len(name)} characters, and Unix takes 1 to {LONGEST_NAME}"
    return ""


def why_no_new_password(password: str) -> str:
    """As `why_no_password`, for a password that a user of the shares is to get."""
    is_short = len(password) < SHORTEST_PASSWORD
    return why_no_password(password) or f"the password has fewer than {SHORTEST_PASSWORD} characters" * is_short


def why_no_password(password: str) -> str:
    """Return why Samba cannot store this password, or a client cannot type it; "" if it is fine. The answer does not
    show the password."""
    if not 0 < len(password.encode(errors="replace")) <= LONGEST_PASSWORD_BYTES:
        return f"the password is {f'longer than {LONGEST_PASSWORD_BYTES} bytes' if password else 'empty'}"
    if re.search("[\ud800-\udfff]", password):
        return "the password is not in UTF-8"
    if re.search(r"[\x00-\x1f\x7f]", password):
        return "the password has a second line or a control character, which a client cannot type"
    return ""
