"""Tuples whose items are found by name without a search: one decision asks for every layer and every side of a node
many times."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property
from typing import Any, Generic, Self, TypeVar

T = TypeVar("T")
V = TypeVar("V")


class TupleByName(tuple[T, ...]):
    """Items with a field `name`. Of two with one name, the first is found."""

    def __new__(cls, items: Iterable[T] = ()) -> Self:
        """These items. A tuple that is of this kind already is not copied."""
        return items if type(items) is cls else super().__new__(cls, items)

    @staticmethod
    def _item_name(item: Any) -> str:
        return str(item.name)

    @cached_property
    def index_by_name(self) -> dict[str, int]:
        """The index of each name."""
        return {self._item_name(self[at]): at for at in reversed(range(len(self)))}

    def find(self, name: str) -> T | None:
        """The item with that name."""
        at = self.index_by_name.get(name)
        return None if at is None else self[at]

    def with_item(self, item: T) -> Self:
        """The same with this item in the place of the one with its name, or at the end."""
        at = self.index_by_name.get(self._item_name(item))
        if at is None:
            return type(self)((*self, item))
        new = type(self)((*self[:at], item, *self[at + 1 :]))
        new.index_by_name = self.index_by_name
        return new


class PairsByName(TupleByName[tuple[str, V]], Generic[V]):
    """The same for pairs of a name and a value."""

    @staticmethod
    def _item_name(item: Any) -> str:
        return str(item[0])

    def value_for_name(self, name: str) -> V | None:
        """The value with that name."""
        at = self.index_by_name.get(name)
        return None if at is None else self[at][1]
