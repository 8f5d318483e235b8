"""Layers that prepare something on a mounted file system. A look must not touch a mount, so it reads a record."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call, ExpectedStack, LayerDriver, LayerStep
from orchestrator.layers.state_reader_helpers import DOWN, UNKNOWN, UP
from orchestrator.text.output_sections import OutputSections
from states.model.facts import LayerFact
from states.model.layer_names import layer_id

MakeCall = Callable[[Config, str, str], Call]
"""Gets the node, and the service, which is "" with GFS2."""


def once_per_mount_driver(make_call: MakeCall, *scripts: str) -> LayerDriver:
    """The call runs after each mount, and again whenever its arguments change. `scripts`: as in LayerDriver."""

    def start(to: LayerStep) -> Call:
        words, config = make_call(to.config, to.step.node, to.instance), to.config
        mounts = [config.mounts[to.instance]] if to.instance else config.mounts.values()
        return "prepare_mounts", _record_name(to.step.layer), _digest(words), *mounts, "--", *words

    def read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
        service, records = layer_id(name).subject, sections.get("prepared")
        if records is None:
            return LayerFact(name, UNKNOWN, "not seen")
        for mount in (service,) if service else expected.config.mounts:
            if expected.profile.drivers["mount"].read(f"mount {mount}", sections, expected).state is DOWN:
                return LayerFact(name, DOWN, "nothing is mounted")
        if f"{_record_name(name)} {_digest(make_call(expected.config, expected.node, service))}" in records.split("\n"):
            return LayerFact(name, UP, "as cluster.toml says")
        return LayerFact(name, DOWN, "not yet as cluster.toml says")

    return LayerDriver(read, start, scripts=("layers/once_per_mount.sh", *scripts), look_call=("look_prepared",))


def _record_name(layer: str) -> str:
    return layer.replace(" ", ".")


def _digest(words: Call) -> str:
    return hashlib.sha256(json.dumps(words).encode()).hexdigest()[:16]
