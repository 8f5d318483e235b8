"""The set-up that `test_extents.py` shares with other tests."""

from __future__ import annotations


def printed(blocks: frozenset[int], words: int, per_bit: int, size: int) -> str:
    """As drbdmeta's fprintf_bm prints it: eight words' worth that are the same are counted, the rest four to a line."""
    values = [sum(1 << bit for bit in range(64) if word * 64 + bit in blocks) for word in range(words)]
    lines, at = [], 0
    while at < words:
        same = 0
        while at + same < words and values[at + same] == values[at] and values[at] >> 32 == values[at] & 0xFFFFFFFF:
            same += 1
        same = same // 4 * 4
        if same > 4:
            lines.append(f"    {same} times 0x{values[at]:016X};")
            at += same
        else:
            lines.append("    " + " ".join(f"0x{value:016X};" for value in values[at : at + 4]))
            at += 4
    body = "\n".join(["   # at 0kB", *lines])
    return (
        f'version "v08";\nuuid {{\n    0x{1:016X}; 0x{2:016X}; 0x{3:016X}; 0x{4:016X};\n    flags 0x00000000;\n}}\n'
        f"la-size-sect {size // 512};\nbm-byte-per-bit {per_bit};\nbm {{\n{body}\n}}\n# bits-set {len(blocks)};\n"
    )
