# SPDX-License-Identifier: Apache-2.0
"""Formats figures, and tables of them."""
import math
import statistics
from collections.abc import Iterable, Sequence

from .comparisons import CLEAR_WIN_FROM, Pair, Table


def number(value: float) -> str:
    """Rounds to three significant digits. A count gets no decimals."""
    rounded = float(f"{value:.3g}")
    decimals = 0 if value == int(value) else max(2 - math.floor(math.log10(abs(rounded))), 0)
    return f"{rounded:,.{decimals}f}"


def median(values: Sequence[float]) -> str:
    return number(statistics.median(values))


def ratio(value: float) -> str:
    if value < 0.01:
        return f"{value:.1g}"
    if value < CLEAR_WIN_FROM:
        return f"{min(value, CLEAR_WIN_FROM - 0.01):.2f}"  # Never rounded up to the threshold.
    return f"{value:.{1 if value < 9.95 else 0}f}"


def lowest_ratio(*pairs: Pair) -> str:
    """In bold unless Firn clearly beats each rival."""
    text = ratio(min(pair.ratio for pair in pairs))
    return text if all(pair.is_clear_win for pair in pairs) else f"**{text}**"


def percent(share: float | None) -> str:
    return "" if share is None else f"{share:.0%}"


def table(head: Sequence[str], lines: Iterable[Sequence[str]], text_columns: int = 1) -> str:
    """The columns after `text_columns` hold figures."""
    rule = "|---" * text_columns + "|--:" * (len(head) - text_columns) + "|"
    first, *others = ("".join(f"| {cell} " if cell else "| " for cell in cells) + "|"
                      for cells in (head, *lines))
    return "\n".join([first, rule, *others])


def side_by_side(compared: Table) -> str:
    return table(["measured", "Firn", compared.rival, "ratio", "spread"], (
        [row.label + row.mark, median(row.pairs[""].firn), median(row.pairs[""].rival),
         lowest_ratio(row.pairs[""]), percent(row.spread)] for row in compared.rows))


def ratios_by_set(compared: Table) -> str:
    sets = compared.sets
    return table([f"beside {compared.rival}", *sets, "mean", "spread"], (
        [row.label + row.mark,
         *(lowest_ratio(row.pairs[name]) if name in row.pairs else "" for name in sets),
         ratio(row.ratio), percent(row.spread)] for row in compared.rows))
