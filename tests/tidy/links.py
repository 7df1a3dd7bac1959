# SPDX-License-Identifier: Apache-2.0
"""Finds broken links: those of Markdown, and the pages that messages, comments and alerts name."""
import functools
import pathlib
import posixpath
import re
from collections.abc import Iterator

# The target of an inline link, or of a link's definition. A title may follow it.
LINK = re.compile(r'(?:\]\(|^\[[^]]+\]: +)([^)#\s]*)(?:#([^)\s]*))?(?: "[^"]*")?(?:\)|$)')
# A path from the root of the repository. Text that has no links names a page in this way.
NAMED_PAGE = re.compile(r"(?<![\w/.])(docs/[\w/-]+\.(?:md|yml|json))\b(?:#([\w-]+))?")
# The README of a package is also read where the package is installed, without the files around it.
PACKAGE_README = re.compile(r"(clients/\w+/)README\.md")


@functools.cache
def _anchors(page: pathlib.Path) -> set[str]:
    text = re.sub(r"(?ms)^```.*?^```", "", page.read_text("utf-8")) if page.suffix == ".md" else ""
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
            for title in re.findall(r"(?m)^#+ (.*)", text)}


def _problems(linked: pathlib.Path, written: str, anchor: str) -> Iterator[str]:
    if not linked.exists():
        yield f"{written} does not exist"
    elif anchor and anchor not in _anchors(linked):
        yield f"{written} has no heading #{anchor}"


def broken_links(root: pathlib.Path, path: str, line: str) -> Iterator[str]:
    """Checks a line of Markdown that is outside a block of code."""
    package = PACKAGE_README.fullmatch(path)
    for target, anchor in LINK.findall(re.sub(r"`[^`]*`", "", line)):
        if re.match(r"[a-z]+:", target):
            continue
        linked = posixpath.normpath(posixpath.join(posixpath.dirname(path), target)) if target else path
        if package and not linked.startswith(package[1]):
            yield f"the package lacks {target}: write `{linked}` without a link"
        yield from _problems(root / linked, target or path, anchor)


def broken_names(root: pathlib.Path, line: str) -> Iterator[str]:
    """Checks a line of any file."""
    for page, anchor in NAMED_PAGE.findall(re.sub(r"\]\([^)]*\)", "", line)):
        yield from _problems(root / page, page, anchor)
