"""Takes values out of smartctl's JSON. A value that is missing, or has another type, counts as not reported."""

from __future__ import annotations

from typing import Any

from orchestrator.text.sanitize import sanitize_text


def value_at(value: Any, *keys: str) -> Any:
    """Follow the keys down."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def list_at(value: Any, *keys: str) -> list[Any]:
    """Empty if there is no list."""
    return found if isinstance(found := value_at(value, *keys), list) else []


def number_at(value: Any, *keys: str) -> int | None:
    """None if there is no whole number."""
    return found if isinstance(found := value_at(value, *keys), int) else None


def text_at(value: Any, *keys: str) -> str:
    """Return one line that is safe to print."""
    return " ".join(sanitize_text(found).split()) if isinstance(found := value_at(value, *keys), str) else ""
