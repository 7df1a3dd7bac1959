// SPDX-License-Identifier: Apache-2.0
//
// The horizontal axis on which the live page and `firn levels` draw tables. A key's position is the
// share of all entries that sort before it, estimated from table metadata without any I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace firn {

class KeyScale {
 public:
  struct Range {
    std::string_view first;
    std::string_view last;  // Inclusive.
    std::uint64_t entries = 0;
  };
  // 0 <= left <= right <= 1.
  struct Span {
    double left = 0;
    double right = 0;
  };

  // The keys must outlive the scale. A range without entries gets a position, but takes no room.
  explicit KeyScale(const std::vector<Range>& ranges);

  // Both keys must be boundaries of the ranges. Exact if no ranges overlap.
  Span SpanOf(std::string_view first, std::string_view last) const;

 private:
  std::size_t RankOf(std::string_view key) const;

  std::vector<std::string_view> bounds_;  // Sorted and unique.
  // Element 2i is the share of entries before bound i, and 2i + 1 includes the bound itself.
  std::vector<double> shares_;
};

}  // namespace firn
