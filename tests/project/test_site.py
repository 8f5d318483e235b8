"""`make site`: its own command builds the manual, and fails at a broken link."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from urllib.parse import quote

import pytest

from fixtures.web.browser import Browser
from orchestrator.documentation_search import page_paths, read_manual_pages, search_manual

ROOT = Path(__file__).parents[2]


def build(source: Path, site: Path) -> subprocess.CompletedProcess[str]:
    (options,) = re.findall(r"\$\(PY\) (-m sphinx .*) \. dist/site", (ROOT / "Makefile").read_text())
    command = [sys.executable, *options.split(), "--doctree-dir", site / "cache", source, site]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    done = build(ROOT, folder := tmp_path_factory.mktemp("site"))
    assert done.returncode == 0, done.stderr
    return folder


def test_each_stylesheet_and_script_is_there(site):
    named = re.findall(r'(?:href|src)="([^"]+\.(?:css|js))[?"]', (site / "index.html").read_text())
    assert named
    assert [one for one in named if one.startswith("/") or not (site / one).exists()] == []


SEARCHES = {
    "deleted folder": "guide/versions",
    "replace disk": "emergencies/replacing-a-disk",
    "disk full": "guide/everyday",
    "forgot password": "guide/users",
    "encryption": "guide/security",
    "add a disk": "guide/storage",
    "new server": "emergencies/a-node-has-failed",
    "power cut": "emergencies/a-node-has-failed",
    "locked file": "guide/everyday",
    "slow": "guide/performance",
    "who deleted": "guide/everyday",
    "access denied": "guide/shares",
    "split brain": "emergencies/split-brain",
    "time machine": "guide/shares",
    "nagios": "guide/monitoring",
    "private folders": "guide/shares",
}


@pytest.mark.long
def test_an_owners_words_find_the_task_in_a_browser_and_with_explain(site):
    links = "[...document.querySelectorAll('ul.search li > a')].map(one => one.href)"
    with Browser() as browser:
        for words, page in SEARCHES.items():
            browser.open(f"{(site / 'search.html').as_uri()}?q={quote(words)}")
            browser.until("document.querySelector('.search-summary')?.textContent.includes('finished')")
            found = browser.run(links)[:3]
            assert any(f"/docs/{page}.html" in one for one in found), (words, found)
            assert "internals" not in found[0]
            assert page.partition("/")[2] in [one.page for one in search_manual(words, read_manual_pages())[:3]], words


def test_each_page_is_in_the_sidebar_and_in_the_search(site):
    front, search = ((site / name).read_text() for name in ("index.html", "searchindex.js"))
    for page in (path.removesuffix(".md") for path in page_paths().values()):
        assert f'href="docs/{page}.html"' in front
        assert f'"docs/{page}"' in search
    diagrams = (ROOT / "docs/internals/machines.md").read_text().count("```mermaid")
    assert (site / "docs/internals/machines.html").read_text().count(".svg") == diagrams > 0


def test_a_broken_link_fails_the_build(tmp_path: Path) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/index.md").write_text("# The manual\n")
    (tmp_path / "README.md").write_text(
        "# Title\n\n[a](docs/no-page.md) [b](docs/index.md#no-heading) [c](#not-here)\n"
    )
    done = build(tmp_path, tmp_path / "site")
    assert done.returncode != 0
    assert [name for name in ("no-page", "no-heading", "not-here") if name not in done.stderr] == []
