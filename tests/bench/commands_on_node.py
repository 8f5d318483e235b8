"""The part of `commands.py` that runs on a node, as one file: python3 - FUNCTION ARGUMENT..."""

from __future__ import annotations

import os
import random
import re
import sys
import time
import urllib.request
from pathlib import Path

PAGE = "http://127.0.0.1:9943/"
FILES_IN_A_FOLDER = 25
KINDS = (".docx", ".xlsx", ".pdf", ".txt")
SHARES_GID = 60999


def path_of(number: int) -> str:
    """The path of a document below its share. Each 500 documents have a top folder."""
    folder = number // FILES_IN_A_FOLDER
    return f"Jahr {2000 + folder // 20}/Kunde {folder}/Übersicht {number}{KINDS[number % len(KINDS)]}"


def write(top: str, first: str, end: str, step: str) -> None:
    """Write these documents, with new content."""
    os.umask(0o007)
    dice = random.Random(f"{first} {end} {step}")
    for number in range(int(first), int(end), int(step)):
        path = Path(top, path_of(number))
        path.parent.mkdir(parents=True, exist_ok=True)
        start = b"%PDF-1.7\n" if path.suffix == ".pdf" else b"offer" if path.suffix == ".txt" else b"PK\3\4"
        path.write_bytes(start + dice.randbytes(int(dice.lognormvariate(6, 1.2))).hex().encode())
        os.chown(path, 70000 + number % 5, SHARES_GID)
    os.sync()


def open_page() -> None:
    """Print the seconds until a browser has the page's files and its first state of the cluster."""
    opener, began = urllib.request.build_opener(urllib.request.ProxyHandler({})), time.monotonic()
    names = ["page.html"]
    for name in names:
        with opener.open(PAGE + name, timeout=60) as answer:
            named = re.findall(r"""["'](?:\./)?([\w-]+\.(?:js|css|json))["']""", answer.read().decode())
        names += [one for one in dict.fromkeys(named) if one not in names]
    with opener.open(f"{PAGE}events", timeout=60) as events:
        next(line for line in events if line == b"event: cluster\n")
    print(time.monotonic() - began)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
