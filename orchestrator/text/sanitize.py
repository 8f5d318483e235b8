"""Text that a node or a client has chosen, made safe to show."""

from __future__ import annotations

import re
import unicodedata

CONTROL = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""What a terminal obeys, or Python takes for the end of a line."""
DIGITS = re.compile("[0-9]{20}")
NUMBER = re.compile(r"\b[0-9]{20,}\b")
"""No counter of a kernel has so many digits. It takes ten times as long as to look for DIGITS first."""


def sanitize_text(text: str) -> str:
    """The text with U+FFFD in the place of each. A line may end as on Windows: people edit files there."""
    text = CONTROL.sub("\ufffd", text.replace("\r\n", "\n"))
    return text if DIGITS.search(text) is None else NUMBER.sub("\ufffd", text)


def decode_and_sanitize(data: bytes) -> str:
    """What a tool printed."""
    return sanitize_text(data.decode(errors="replace"))


def printable(text: str) -> str:
    r"""Return the text with an escape for each character that could steer a terminal, such as \n. A byte that is no
    UTF-8, which Python keeps as a surrogate, is shown as \xfc."""
    return "".join(one if one.isprintable() or unicodedata.category(one) == "Zs" else _escape(one) for one in text)


def _escape(letter: str) -> str:
    return f"\\x{ord(letter) - 0xDC00:02x}" if "\udc80" <= letter <= "\udcff" else ascii(letter)[1:-1]
