# SPDX-License-Identifier: Apache-2.0
"""Builds the manual's site: `generate.py SOURCE FOLDER SHIM` writes it to FOLDER/site.

This program stages the pages in FOLDER/pages, and runs Zensical on them. The navigation is the index in
docs/README.md. SHIM is the script with which the search also works without a web server.
`./dev docs` provides that script, and the packages that this program imports."""
import json
import pathlib
import posixpath
import re
import shutil
import subprocess
import sys

import staging

HERE = pathlib.Path(__file__).parent
HOME, CPP_INDEX = "index.md", "reference/cpp-api.md"

type Navigation = list[dict[str, str | Navigation]]


def _listed(text: str, folder: str = "") -> dict[str, str]:
    """Maps the page at the start of each list item or table row to its label."""
    return {posixpath.join(folder, target): label.strip("`")
            for label, target in re.findall(r"(?m)^[-|] \[(.+?)\]\(([^)#]+\.md)\)", text)}


def _navigation(pages: pathlib.Path) -> Navigation:
    """Each heading of the index is a section. Fails if a page for users is in none."""
    index = (pages / HOME).read_text("utf-8")
    headers = _listed((pages / CPP_INDEX).read_text("utf-8"), posixpath.dirname(CPP_INDEX))
    for page in sorted(str(path.relative_to(pages)) for path in pages.rglob("*.md")):
        if page not in (HOME, *_listed(index), *headers) and not page.startswith(staging.FOR_DEVELOPERS):
            sys.exit(f"the site's navigation lacks {page}: list it in docs/README.md, or in docs/{CPP_INDEX}")
    cpp: Navigation = [{"Overview": CPP_INDEX}]
    cpp += ({label: page} for page, label in headers.items())
    sections: Navigation = [{"Home": HOME}]
    for title, text in re.findall(r"(?ms)^## ([^\n]+)(.*?)(?=^## |\Z)", index):
        sections.append({title: [{label: cpp if page == CPP_INDEX else page}
                                 for page, label in _listed(text).items()]})
    return sections


def _run_zensical(folder: pathlib.Path) -> None:
    done = subprocess.run([sys.executable, "-m", "zensical", "build", "--strict"], cwd=folder, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8")
    if done.returncode != 0:
        report = re.sub(r"\x1b\[[\d;]*m", "", done.stdout)
        # After it has listed broken links, it adds a traceback that only hides them.
        report = re.sub(r"(?s)Traceback.*Aborted because --strict.*", "", report)
        sys.exit(f"{report}Zensical failed on the copies of the pages in {folder / 'pages'}")


def main() -> None:
    source, folder, shim = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])
    pages = folder / "pages"
    staging.stage(source, pages)
    (pages / "assets").mkdir()
    shutil.copy(shim, pages / "assets/iframe-worker.js")
    shutil.copy(HERE / "site.css", pages / "assets")
    shutil.copy(HERE / "python_reference.py", folder)
    shutil.copytree(source / "clients/python/firn", folder / "python/firn")
    settings = (HERE / "mkdocs.yml").read_text("utf-8")
    (folder / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(_navigation(pages))}\n", "utf-8")
    _run_zensical(folder)


if __name__ == "__main__":
    main()
