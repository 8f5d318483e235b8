"""The set-up that `test_proc_drbd.py` shares with other tests."""

from __future__ import annotations

from hypothesis import strategies as st


@st.composite
def damaged(draw: st.DrawFn, texts: list[str]) -> str:
    """One of the texts with a piece cut out, doubled, or replaced."""
    text = draw(st.sampled_from(texts))
    start, end = sorted((draw(st.integers(0, len(text))), draw(st.integers(0, len(text)))))
    middle = draw(st.one_of(st.just(""), st.just(text[start:end] * 2), st.text(max_size=8)))
    return text[:start] + middle + text[end:]
