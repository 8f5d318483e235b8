"""Names the character that keeps a text from being used as a name or a path."""

from __future__ import annotations

import unicodedata

PLAIN_NAMES = {"/": "slash", "\\": "backslash", "\n": "line break", "\r": "carriage return", "\t": "tab"}


def describe_unfit_character(text: str, forbidden: str) -> str:
    """Such as `'%' (percent sign)`; "" if the text is fit. What cannot be seen is never fit, and neither are the spaces
    that Samba and shells drop."""
    for one in text:
        if one in forbidden or not (one.isprintable() or one in "\u200c\u200d"):  # Persian is spelled with these
            name = PLAIN_NAMES.get(one) or unicodedata.name(one, "").lower() or "control character"
            return f"'{one}' ({name})" if one.isprintable() else f"U+{ord(one):04X} ({name})"
    if text != text.strip():
        return "a space at its start or end"
    return "two spaces in a row" if "  " in text else ""


def mount_path_problems(mount: str) -> list[str]:
    """The mistake in a `mount`. The kernel's lists, fstab and the nodes' records all separate their fields by spaces."""
    others = "".join(one for one in mount if one not in "_./-" and unicodedata.category(one)[0] not in "LMN")
    if unfit := describe_unfit_character(mount, others):
        return [f".mount: it cannot have {unfit}, only letters, digits and _ . - /. The name of a share may have more"]
    if not mount.startswith("/") or mount.endswith(tuple("./-")) or ".." in mount:
        return [f".mount: an absolute path was expected, found {mount!r}"]
    return []
