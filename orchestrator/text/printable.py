"""Names that clients have chosen, made fit to print."""

from __future__ import annotations

import unicodedata


def printable(text: str) -> str:
    r"""Return the text with an escape for each character that could steer a terminal, such as \n. A byte that is no
    UTF-8, which Python keeps as a surrogate, is shown as \xfc."""
    return "".join(one if one.isprintable() or unicodedata.category(one) == "Zs" else _escape(one) for one in text)


def _escape(letter: str) -> str:
    return f"\\x{ord(letter) - 0xDC00:02x}" if "\udc80" <= letter <= "\udcff" else ascii(letter)[1:-1]
