# SPDX-License-Identifier: Apache-2.0
"""Tells from a Firn node's metrics how soon it may start background work, although it is idle."""

# WriteRate's kShortWindow, without and with IdleFlusher's kLongRest, plus a tick and a margin.
COMPACTION_DELAY_SECONDS = 0.45
FLUSH_DELAY_SECONDS = 2.2
FLUSH_BYTES_MIN = 3 << 20  # IdleFlusher's kAllowedBytes, less a margin for its overhead.


def seconds_until_work(before: dict[str, float], now: dict[str, float], has_next_slice: bool) -> float:
    """Returns 0 if no work can be pending. `before` is the `now` of the previous call. A run's
    next slice comes before an idle flush could start, so only its last slice waits for one."""
    def has_grown(counter: str) -> bool:
        return now[counter] > before.get(counter, 0)

    unflushed_bytes_max = min(now["firn_engine_memtable_bytes"], now["firn_engine_user_bytes_total"])
    may_flush = has_grown("firn_engine_user_bytes_total") and unflushed_bytes_max >= FLUSH_BYTES_MIN
    if may_flush and not has_next_slice:
        return FLUSH_DELAY_SECONDS
    if has_grown("firn_engine_flushes_total") or now["firn_engine_compactions_pending"]:
        return COMPACTION_DELAY_SECONDS
    return 0
