// SPDX-License-Identifier: Apache-2.0
//
// Reads a point in time as people write it.
#pragma once

#include <string_view>

#include "archive/restore/exact_moment.h"
#include "firn/archive.h"
#include "firn/result.h"

namespace firn::cli {

// Accepts RFC 3339 and its common relatives ("2026-12-26 11:42", "20261226T114243Z"), a time of
// today ("11:42"), Unix time ("@1798285363"), "now", and an age ("10m ago", "2 days 3h ago").
// Without a zone, the time is local. Returns kInvalidArgument for anything else, for a local time
// that a change of the clocks skips or repeats, and for the future. More than three decimals name a
// microsecond, and all else a millisecond.
Result<ClockTick> ParsePastTime(std::string_view text, ArchiveTime now);

}  // namespace firn::cli
