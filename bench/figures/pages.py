# SPDX-License-Identifier: Apache-2.0
"""Puts the generated blocks between their markers in the pages."""
import pathlib
import re

from .blocks import CHART, cluster_blocks, performance_blocks, readme_blocks
from .chart import draw_chart
from .comparisons import performance_tables
from .results import FiguresError, Results, require_one_set
from .rivals import CLUSTER_PAGE, rival_tables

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


def render(root: pathlib.Path, results: Results) -> dict[pathlib.Path, str]:
    """Returns the new content of each file."""
    require_one_set(results)
    tables = performance_tables(results) | rival_tables(results)
    page, readme = root / "docs/performance.md", root / "README.md"
    cluster_page = page.with_name(CLUSTER_PAGE)
    return {page: fill(page, performance_blocks(results, tables)),
            cluster_page: fill(cluster_page, cluster_blocks(results)),
            page.with_name(CHART): draw_chart(tables),
            readme: fill(readme, readme_blocks(results, tables))}
