# SPDX-License-Identifier: Apache-2.0
"""Builds the site with `./dev docs` in a clone, which downloads the generator."""
import html
import json
import pathlib
import re
import subprocess

import pytest

from browser import BROWSER, Browser
from clone import clean_clone
from waiting import until

PHONE_WIDTH = 375
# The search lives in a shadow root.
SEARCH = "[...document.querySelectorAll('*')].find(e => e.shadowRoot)?.shadowRoot"


def build(clone: pathlib.Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["./dev", "docs"], cwd=clone, check=False, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


@pytest.fixture(name="clone", scope="module")
def _clone(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    clone = tmp_path_factory.mktemp("with a space") / "firn"
    clean_clone(clone)
    return clone


@pytest.fixture(name="site", scope="module")
def _site(clone: pathlib.Path) -> pathlib.Path:
    done = build(clone)
    assert done.returncode == 0, done.stdout
    assert (clone / "build/docs/site/index.html").as_uri() in done.stdout
    return (clone / "build/docs/site").rename(clone.parent / "site")


@pytest.fixture(name="index", scope="module")
def _index(site: pathlib.Path) -> dict[str, str]:
    """Maps each section that the search knows to its text."""
    return {item["location"]: html.unescape(re.sub("<.*?>", "", item["text"]))
            for item in json.loads((site / "search.json").read_text("utf-8"))["items"]}


def test_every_link_leads_to_a_file_and_nothing_loads_from_another_host(site: pathlib.Path) -> None:
    for page in set(site.rglob("*.html")) - {site / "404.html"}:
        for tag, target in re.findall(r'<(\w+) [^>]*?\b(?:href|src)="([^"#]+)', page.read_text("utf-8")):
            is_outside = re.match(r"[a-z]+:|//", target)
            assert tag == "a" if is_outside else (page.parent / target).is_file(), (page, target)


def test_the_search_knows_the_guides_and_the_apis_but_not_the_internals(index: dict[str, str]) -> None:
    assert "Grow the volume" in index["server/recovery.html#disk-is-full"]
    assert "Runs body in a transaction" in index["reference/cpp/database.html#firndatabasetransact"]
    assert "if the key is missing" in index["reference/python-api.html#firn.Reader.get"]
    assert "LEVEL_NOT_SUPPORTED" in " ".join(text for place, text in index.items() if "nodejs-api" in place)
    assert [place for place in index if place.startswith("internals/")] == []


def test_the_cpp_reference_has_every_c_function_and_no_private_member(
        clone: pathlib.Path, index: dict[str, str]) -> None:
    text = " ".join(text for place, text in index.items() if place.startswith("reference/cpp/"))
    functions = set(re.findall(r"\bfirn_\w+(?=\()", (clone / "include/firn/c.h").read_text("utf-8")))
    assert functions and functions <= set(re.findall(r"\w+", text))
    assert "handle_;" not in text and "GiveBack" not in text


@pytest.mark.parametrize("name, text, message", [
    ("concepts.md", "[gone](tutorial.md#gone)\n", "anchor does not exist"),
    ("concepts.md", "[gone](gone.md)\n", "docs/concepts.md links to"),
    ("unlisted.md", "# Unlisted\n", "navigation lacks unlisted.md"),
    ("../include/firn/limits.h", "class {{ ) ;\n", "include/firn/limits.h: cannot parse")])
def test_a_mistake_fails_the_build(clone: pathlib.Path, name: str, text: str, message: str) -> None:
    with open(clone / "docs" / name, "a", encoding="utf-8") as file:
        file.write(text)
    done = build(clone)
    subprocess.run("git clean -fq docs && git checkout -q .", shell=True, cwd=clone, check=True)
    assert done.returncode != 0 and message in done.stdout, done.stdout


@pytest.mark.skipif(not BROWSER, reason="chromium is not installed: apt-get install chromium")
def test_search_and_phone_width_in_a_browser_without_a_server(site: pathlib.Path, tmp_path: pathlib.Path) -> None:
    def visit(page: pathlib.Path) -> None:
        browser.call("Page.navigate", url=page.as_uri())
        until(lambda: browser.evaluate(f"location.href == {page.as_uri()!r} && document.readyState == 'complete'"),
              f"{page} to load")

    browser = Browser(str(tmp_path))
    try:
        browser.emulate("light", width=PHONE_WIDTH)
        for page in sorted(site.rglob("*.html")):
            if "internals" not in page.parts and page.name != "404.html":
                visit(page)
                assert browser.evaluate("document.documentElement.scrollWidth") <= PHONE_WIDTH, page
        visit(site / "index.html")
        until(lambda: browser.evaluate(f"!!{SEARCH}?.querySelector('input')"), "the search to start")
        browser.evaluate("document.querySelector('.md-search__button').click()")
        browser.evaluate(f"{SEARCH}.querySelector('input').focus()")
        browser.call("Input.insertText", text="undo a delete")
        first = until(lambda: browser.evaluate(f"{SEARCH}.querySelector('li a')?.href"), "a result")
        assert "/archive/undo.html" in first
        assert browser.errors == []
    finally:
        browser.close()
