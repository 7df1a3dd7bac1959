# SPDX-License-Identifier: Apache-2.0
"""Puts the generated blocks between their markers in the pages."""
import pathlib
import re

from .blocks import result_blocks
from .chart import draw_chart
from .comparisons import performance_tables
from .mirrors import mirror_tables
from .origins import footnotes
from .results import FiguresError, Results, require_one_set
from .rivals import rival_tables
from .summaries import performance_blocks, readme_blocks

END = "<!-- end of figures -->"
BLOCK = re.compile(rf"^<!-- figures: (\S+) -->\n(?:(?!<!-- figures: ).*\n)*?{END}$", re.MULTILINE)


def marked(name: str, block: str = "") -> str:
    return f"<!-- figures: {name} -->\n" + (f"\n{block}\n\n" if block else "") + END


def fill(path: pathlib.Path, blocks: dict[str, str]) -> str:
    """Returns the page with these blocks. A new page, as in a trial, has nothing else."""
    page = path.read_text("utf-8") if path.exists() else "\n\n".join(map(marked, blocks)) + "\n"
    places = BLOCK.findall(page)
    for name in [*blocks, *places]:
        if name not in blocks:
            raise FiguresError(f"{path} has markers for '{name}', which is no block of that page")
        if places.count(name) != 1:
            raise FiguresError(f"{path} must have these two lines once:\n{marked(name)}")
    return BLOCK.sub(lambda found: marked(found[1], blocks[found[1]]), page)


def with_footnotes(results: Results, blocks: dict[str, str], is_for_users: bool) -> dict[str, str]:
    return {name: "\n\n".join([block, *footnotes(results, block, is_for_users)])
            for name, block in blocks.items()}


def render(root: pathlib.Path, results: Results) -> dict[pathlib.Path, str]:
    """Returns the new content of each file."""
    require_one_set(results)
    tables = performance_tables(results) | rival_tables(results) | mirror_tables(results)
    full = root / "bench/results.md"
    pages = {full: result_blocks(results, tables),
             root / "docs/performance.md": performance_blocks(results, tables),
             root / "README.md": readme_blocks(results, tables)}
    return {root / "docs/performance.svg": draw_chart(results, tables),
            **{path: fill(path, with_footnotes(results, blocks, is_for_users=path != full))
               for path, blocks in pages.items()}}
