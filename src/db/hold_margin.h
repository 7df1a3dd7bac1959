// SPDX-License-Identifier: Apache-2.0
//
// Guesses how much further than the last attempt of a transaction the next one will scan.
//
// The worker of a queue reads the first job, which is a later one in each attempt. A hold on only
// what it has read would miss that job, and a hold on the scan's bounds would stop the producer.
// The keys beyond the end of a scan are unknown, so the margin is a prefix of the key at that end.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "db/read/scan_bounds.h"
#include "db/write/key_set.h"

namespace firn {

// The margin starts at the first byte in which the end has moved since an earlier attempt, or else
// at its last byte. It starts a byte sooner in text, where one byte may have only ten values.
inline ScanBounds MarginAround(std::string_view end, std::string_view earlier_end,
                               std::size_t extra_bytes) {
  const auto drop = [&end](std::size_t bytes) { end.remove_suffix(std::min(bytes, end.size())); };
  drop(end.ends_with('\0') ? 2 : 1);  // An upper bound is the last key and a zero.
  drop(static_cast<std::size_t>(end.end() - std::ranges::mismatch(end, earlier_end).in1));
  const bool is_text = !end.empty() && end.back() >= '0' && end.back() <= 'z';
  drop(extra_bytes + (is_text ? 1 : 0));
  ScanOptions prefix;
  prefix.prefix = std::string(end);
  return BoundsOf(prefix).value();
}

// Returns the margins at the ends of `read` that lie inside `scan`. `earlier` is what earlier
// attempts have read.
inline std::vector<ScanBounds> MarginsIn(const ScanBounds& scan, const KeySet& read,
                                         const KeySet& earlier, std::size_t extra_bytes) {
  KeySet margins;
  for (const ScanBounds& part : read.RangesIn(scan)) {
    std::vector<ScanBounds> known = earlier.RangesIn(part);
    if (known.empty()) {
      known.push_back(part);
    }
    if (part.lower != scan.lower) {
      margins.AddRange(MarginAround(part.lower, known.front().lower, extra_bytes));
    }
    if (part.upper != scan.upper) {
      margins.AddRange(MarginAround(part.upper.value(), known.back().upper.value(), extra_bytes));
    }
  }
  return margins.RangesIn(scan);
}

}  // namespace firn
