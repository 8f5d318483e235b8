"""The set-up that `test_long_copy.py` shares with other tests."""

from __future__ import annotations

import re


def with_rate(path, rate):
    rest = re.sub(r"(?ms)^\[resource\.r0\.resync\].*?(?=^\[|\Z)", "", path.read_text())
    path.write_text(f'{rest}\n[resource.r0.resync]\nc_max_rate = "{rate}"\n')
    return path
