"""Files `._NAME` of a Mac, in real folders."""

import os
import random

import pytest

from orchestrator.subjects.move_in.on_node.apple_double import METADATA, convert, parse_apple_double
from tests.users.apple_double_support import FINDER_INFO, apple_double


def converted(folder, data):
    (folder / "a").write_text("text")
    (folder / "._a").write_bytes(data)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        return convert(descriptor, "._a")
    finally:
        os.close(descriptor)


def test_labels_and_tags_become_attributes(tmp_path):
    assert converted(tmp_path, apple_double(FINDER_INFO, {"tag:s": b"red", "other": b""}))
    assert [one.name for one in tmp_path.iterdir()] == ["a"]
    assert os.getxattr(tmp_path / "a", "user.DosStream.tag\uf022s:$DATA") == b"red\0"
    assert os.getxattr(tmp_path / "a", "user.DosStream.other:$DATA") == b"\0"
    assert os.getxattr(tmp_path / "a", METADATA)[122:154] == FINDER_INFO


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"the owner's own text, with an odd name",
        apple_double(FINDER_INFO, {}, b"a font"),
        apple_double(FINDER_INFO, {})[:-1],
    ],
)
def test_a_file_stays_if_anything_of_it_would_be_lost(tmp_path, data):
    assert not converted(tmp_path, data)
    assert ((tmp_path / "._a").read_bytes(), os.listxattr(tmp_path / "a")) == (data, [])


def test_a_damaged_file_is_read_or_refused():
    chance, whole = random.Random(1), apple_double(FINDER_INFO, {"tags": b"red"})
    results = []
    for _ in range(2000):
        data = bytearray(whole)
        data[chance.randrange(150)] = chance.randrange(256)
        results.append(parse_apple_double(bytes(data)))
    assert None in results
    assert {len(one.finder_info) for one in results if one} == {32}
