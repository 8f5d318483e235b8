"""A layer's kind and subject. Journals, looks and cluster.toml write the two as one name, such as `mount data`."""

from __future__ import annotations

from functools import cache
from typing import NamedTuple


class LayerId(NamedTuple):
    """`subject`: the file system or service; "" for a layer of the whole cluster."""

    kind: str
    subject: str


@cache
def layer_id(name: str) -> LayerId:
    """Read a layer's name."""
    return LayerId(*name.partition(" ")[::2])
