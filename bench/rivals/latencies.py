# SPDX-License-Identifier: Apache-2.0
"""Computes percentiles over the calls of several runs."""
import bisect
import itertools
from collections.abc import Iterable

Histogram = list[tuple[int, int]]  # Each bucket's end in nanoseconds, and its number of calls.


def pooled_latencies(histograms: Iterable[Histogram]) -> dict[str, float]:
    ends, counts = zip(*sorted(itertools.chain(*histograms)))
    ranks = list(itertools.accumulate(counts))
    return {name: ends[bisect.bisect_left(ranks, ranks[-1] * percent / 100)] / 1000
            for name, percent in (("p50_us", 50), ("p99_us", 99), ("max_us", 100))}
