"""How a look's output is cut into its sections."""

from __future__ import annotations

import pytest

from orchestrator.text.output_sections import OutputSections


def test_lines_of_nothing_but_the_signs_belong_to_the_section() -> None:
    found = OutputSections.parse("==\nlost\n==a b\n\none\n==\ntwo\n\n==\n==\nthree\n==c\n==\n==end 12.34\n")
    assert found.found == {"a b": "one\n==\ntwo\n==\n==\nthree", "c": "==", "end 12.34": ""}
    assert (found.whole, found.ended) == (True, 12.34)


@pytest.mark.timeout(20)
def test_a_megabyte_of_them_is_cut_at_once() -> None:
    """One joined to the other took minutes."""
    lines = 350_000
    assert len(OutputSections.parse("==a\nx\n" + "==\n" * lines).found["a"]) == len("x") + len("\n==") * lines
