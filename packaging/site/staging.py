# SPDX-License-Identifier: Apache-2.0
"""Copies the pages of the manual into one folder, and makes their links fit their places there."""
import pathlib
import posixpath
import re
import shutil
import sys

import cpp_reference

# Where the site has the files that lie outside docs/, besides the public headers.
ELSEWHERE = {"CHANGELOG.md": "changelog.md", "CONTRIBUTING.md": "internals/contributing.md",
             "SECURITY.md": "security-policy.md", "bench/README.md": "internals/benchmarks.md",
             "bench/results.md": "internals/benchmark-results.md",
             "clients/node/index.d.ts": "reference/nodejs-api.md",
             "clients/python/README.md": "reference/python-package.md"}
FOR_DEVELOPERS = "internals/"  # The search leaves these pages out.
UNSEARCHED = "---\nsearch:\n  exclude: true\n---\n"
# Code, a link, or the path of a page as comments and messages write it.
CODE_OR_LINK = re.compile(r"(?ms)^```.*?^```$|`[^`\n]*`"
                          r"|\[(?P<label>(?:[^\]\[`]|`[^`]*`)*)\]\((?P<target>[^)#\s]*)(?P<anchor>#[^)]*)?\)"
                          r"|\b(?P<path>docs/[\w/-]+\.md)(?:\\?(?P<heading>#[\w-]+))?")


def places(source: pathlib.Path) -> dict[str, str]:
    """Maps each file of the repository that the site has to its place there."""
    def files(pattern: str) -> list[str]:
        return sorted(str(path.relative_to(source)) for path in source.glob(pattern)
                      if path.is_file() and path.suffix not in (".py", ".pyc", ".template"))

    return {**{name: name.removeprefix("docs/") for name in files("docs/**/*")},
            **{name: f"reference/cpp/{pathlib.Path(name).stem}.md" for name in files("include/firn/*.h")},
            **ELSEWHERE, "docs/README.md": "index.md"}


def _relinked(source: pathlib.Path, text: str, name: str, placed: dict[str, str]) -> str:
    """A link to a file that the site lacks becomes the file's path in the repository."""
    def link(label: str, linked: str, anchor: str | None) -> str:
        if not (source / linked).exists():
            sys.exit(f"{name} links to {linked}, which does not exist")
        if linked not in placed:
            return f"`{linked}`" if linked.endswith(label.strip("`/")) else f"{label} (`{linked}`)"
        target = posixpath.relpath(placed[linked], posixpath.dirname(placed[name]) or ".")
        return f"[{label}]({target}{anchor or ''})"

    def rewrite(found: re.Match[str]) -> str:
        if found["path"]:
            return link(found["path"], found["path"], found["heading"])
        if not found["target"] or re.match(r"[a-z]+:", found["target"]):
            return found[0]
        linked = posixpath.normpath(posixpath.join(posixpath.dirname(name), found["target"]))
        return link(found["label"], linked, found["anchor"])

    return CODE_OR_LINK.sub(rewrite, text)


def _typescript_page(declarations: str) -> str:
    """Shows the file as it is, with a heading for each paragraph that starts with a declaration."""
    blocks = ["# Node.js API", "These are the declarations of the package `firn-level`, from its `index.d.ts`."]
    for paragraph in re.split(r"\n\n(?=\S)", declarations.strip()):
        if name := re.search(r"(?m)^(?:export |declare )*(?:class|const|function|interface|type) (\w+)", paragraph):
            blocks.append(f"## `{name[1]}`")
        blocks.append(f"````ts\n{paragraph}\n````")
    return "\n\n".join(blocks) + "\n"


def _page(source: pathlib.Path, name: str, placed: dict[str, str]) -> str:
    text = (source / name).read_text("utf-8")
    if name.endswith(".d.ts"):
        return _typescript_page(text)
    if name.endswith(".h"):
        text = cpp_reference.page(name.removeprefix("include/"), text)
    # What only the site's generator understands stands in a comment, which other readers hide.
    text = re.sub(r"(?ms)^<!-- site\n(.*?)^-->$", r"\1", _relinked(source, text, name, placed))
    return UNSEARCHED + text if placed[name].startswith(FOR_DEVELOPERS) else text


def stage(source: pathlib.Path, pages: pathlib.Path) -> None:
    placed = places(source)
    for name, place in placed.items():
        (pages / place).parent.mkdir(parents=True, exist_ok=True)
        if place.endswith(".md"):
            (pages / place).write_text(_page(source, name, placed), "utf-8")
        else:
            shutil.copy(source / name, pages / place)
