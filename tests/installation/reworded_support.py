"""What an earlier release has printed, in the words of this one."""

from __future__ import annotations

import json
import re
from typing import Any

from states.model.layer_names import plain_name


def with_plain_names(history: Any) -> Any:
    """Those releases named the layers in the sentences about a supervisor's steps."""

    def reword(sentence: re.Match[str]) -> str:
        named = re.sub(r"\w+ files\b", lambda layer: plain_name(layer[0]), sentence[0])
        return re.sub(r"\d+ layers ", "what runs on DRBD ", named)

    return json.loads(re.sub(r'The supervisor [^."]*', reword, json.dumps(history)))


def without_words_on_loss(text: str) -> str:
    """Those releases did not say whether a write was lost."""
    return re.sub(r" (No confirmed write was lost|Whether a write was lost is known [a-z ]+)\.", "", text)
