"""`attrs.evolve` for frozen values that are changed thousands of times a second: the same, in a quarter of the time."""

from __future__ import annotations

from functools import cache
from operator import attrgetter
from typing import TYPE_CHECKING, Any

import attrs

if TYPE_CHECKING:
    from attrs import evolve  # so that the names and types of the changes are checked
else:

    def evolve(value: Any, **changes: Any) -> Any:
        """A copy of an attrs value with these fields changed. KeyError for a field it does not have."""
        kind = value.__class__
        fields, places = _field_getter_and_indexes(kind)
        values = list(fields(value))
        for name, new in changes.items():
            values[places[name]] = new
        return kind(*values)


@cache
def _field_getter_and_indexes(kind: type) -> tuple[attrgetter[tuple[Any, ...]], dict[str, int]]:
    """What reads all fields of a class in the order its constructor takes them, and the place of each. TypeError if it
    takes others."""
    fields = attrs.fields(kind)
    if len(fields) < 2 or not all(each.init and not each.kw_only for each in fields):
        raise TypeError(f"{kind.__name__}: use attrs.evolve")
    return attrgetter(*(each.name for each in fields)), {each.alias: place for place, each in enumerate(fields)}


__all__ = ["evolve"]
