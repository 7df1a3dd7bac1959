// SPDX-License-Identifier: Apache-2.0
//
// Range reads: filters, sorts, limits and counts the keys at one sequence, as etcd does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "etcd/row_reader.h"
#include "etcd/rows.h"
#include "firn/result.h"

namespace firn::etcd {

struct RangeOptions {
  enum class Order : std::uint8_t { kNone = 0, kAscending = 1, kDescending = 2 };
  enum class Target : std::uint8_t { kKey = 0, kVersion = 1, kCreate = 2, kMod = 3, kValue = 4 };
  // Inclusive revision bounds; 0 means unbounded.
  struct Bounds {
    std::int64_t min = 0;
    std::int64_t max = 0;

    bool Contains(std::uint64_t revision) const {
      const auto number = static_cast<std::int64_t>(revision);
      return (min == 0 || number >= min) && (max == 0 || number <= max);
    }
    bool is_open() const { return min == 0 && max == 0; }
  };

  std::int64_t limit = 0;  // 0: all.
  bool keys_only = false;
  bool count_only = false;
  Order order = Order::kNone;
  Target target = Target::kKey;
  // Counts the keys of the range, if set. A plain read then visits none beyond the limit.
  std::function<Result<std::int64_t>()> count{};
  Bounds created{};
  Bounds modified{};
  // A plain read pauses after about this many bytes and sets `resume_key`. 0: never.
  std::size_t chunk_bytes = 0;
  // If set, gets the size of each key and value before they are visited or kept for sorting. An
  // error ends the read.
  std::function<Result<void>(std::size_t bytes)> reserve{};

  // Whether keys can be returned in scan order, unfiltered.
  bool is_plain() const {
    return target == Target::kKey && order != Order::kDescending && created.is_open() &&
           modified.is_open();
  }
};

struct RangeSummary {
  std::int64_t count = 0;  // All keys in the range, returned or not.
  bool has_more = false;   // The limit truncated the result.
  // If not empty, the read paused before this key, and `count` covers only the earlier keys.
  std::string resume_key{};
};

// A key as of a revision. The views are valid during the call that receives it.
struct KeyValue {
  std::string_view key;
  KeyRow row{};
  std::string_view value{};  // Empty if `keys_only` is set.
};
using KeyVisitor = std::function<void(const KeyValue&)>;

Result<RangeSummary> ReadRange(const RowReader& rows, const KeyInterval& keys,
                               const RangeOptions& options, const KeyVisitor& visit);

}  // namespace firn::etcd
