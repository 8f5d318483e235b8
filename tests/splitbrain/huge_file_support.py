"""Two nodes that have a file of a terabyte, nearly all of it holes."""

import os

from tests.support.two_nodes import SURVIVOR, VICTIM, two_nodes

MIB, TIB = 1 << 20, 1 << 40
SIZE, LAST = TIB - 100, TIB - 4096


def filefrag(*extents, end="{}: 3 extents found\n"):
    """In filefrag's columns. Each extent: sector of the file, of the disk, count, flags."""
    lines = (
        f"{number:4}: {at:8}..{at + count - 1:8}: {first:10}..{first + count - 1:10}: {count:6}:             {flags}\n"
        for number, (at, first, count, flags) in enumerate(extents)
    )
    return f"File size of ./huge is {SIZE} (9 blocks of 512 bytes)\n ext: ...\n{''.join(lines)}{end.format('./huge')}"


def nodes_with_huge_file(tmp_path):
    """Both sides have a file of 1 TB, half of it reserved. The victim has changed its last block."""
    made = two_nodes(tmp_path)
    same, changed = made.torn.saved.complement(1000).runs[-1][0], made.torn.own.runs[1][0]
    extents = filefrag((0, same * 8, 8, ""), (8, 1 << 33, 1 << 30, "unwritten"), (LAST // 512, changed * 8, 8, "last"))
    for node in (VICTIM, SURVIVOR):
        (made.folder / node / "tree").mkdir()
        with (made.folder / node / "tree/huge").open("wb") as file:
            file.truncate(SIZE)
            os.pwrite(file.fileno(), b"same", 0)
            os.pwrite(file.fileno(), node.encode(), LAST)
            os.fchmod(file.fileno(), 0o640)
        (made.folder / node / "bin/filefrag").write_text(f"#!/bin/sh\nprintf '{extents}'\n")
    return made
