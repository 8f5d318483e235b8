"""`make site`: its own command builds the manual, and fails at a broken link."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

from orchestrator.documentation_search import page_paths

ROOT = Path(__file__).parents[2]


def build(source: Path, site: Path) -> subprocess.CompletedProcess[str]:
    (options,) = re.findall(r"\$\(PY\) (-m sphinx .*) \. dist/site", (ROOT / "Makefile").read_text())
    command = [sys.executable, *options.split(), "--doctree-dir", site / "cache", source, site]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


def test_each_page_is_in_the_sidebar_and_in_the_search(tmp_path: Path) -> None:
    done = build(ROOT, tmp_path)
    assert done.returncode == 0, done.stderr
    front, search = ((tmp_path / name).read_text() for name in ("index.html", "searchindex.js"))
    for page in (path.removesuffix(".md") for path in page_paths().values()):
        assert f'href="docs/{page}.html"' in front
        assert f'"docs/{page}"' in search
    diagrams = (ROOT / "docs/internals/machines.md").read_text().count("```mermaid")
    assert (tmp_path / "docs/internals/machines.html").read_text().count(".svg") == diagrams > 0


def test_a_broken_link_fails_the_build(tmp_path: Path) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/index.md").write_text("# The manual\n")
    (tmp_path / "README.md").write_text(
        "# Title\n\n[a](docs/no-page.md) [b](docs/index.md#no-heading) [c](#not-here)\n"
    )
    done = build(tmp_path, tmp_path / "site")
    assert done.returncode != 0
    assert [name for name in ("no-page", "no-heading", "not-here") if name not in done.stderr] == []
