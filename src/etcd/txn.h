// SPDX-License-Identifier: Apache-2.0
//
// etcd transactions and range reads.
//
// In the replicated log, a standalone operation is a transaction of one. The log holds only what
// determines the change; the responding node sorts, limits and formats ranges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/coding.h"
#include "etcd/rows.h"
#include "firn/result.h"

namespace firn::etcd {

// --- Transactions.

struct Range {
  KeyInterval keys;
  std::uint64_t revision = 0;  // 0 reads the state at this point in the transaction.

  friend bool operator==(const Range&, const Range&) = default;
};

struct Put {
  std::string_view key;
  std::string_view value{};
  std::uint64_t lease = 0;
  bool keeps_value = false;  // etcd's ignore_value and ignore_lease.
  bool keeps_lease = false;

  friend bool operator==(const Put&, const Put&) = default;
};

struct Delete {
  KeyInterval keys;

  friend bool operator==(const Delete&, const Delete&) = default;
};

struct Compare {
  enum class Target : std::uint8_t { kVersion = 0, kCreate = 1, kMod = 2, kValue = 3, kLease = 4 };
  enum class Relation : std::uint8_t { kEqual = 0, kGreater = 1, kLess = 2, kNotEqual = 3 };

  KeyInterval keys;  // The comparison must hold for every key.
  Target target = Target::kVersion;
  Relation relation = Relation::kEqual;
  std::int64_t number = 0;
  std::string_view value{};  // For kValue.

  friend bool operator==(const Compare&, const Compare&) = default;
};

struct Operation;

struct Txn {
  std::vector<Compare> compares;  // All must hold.
  std::vector<Operation> success;
  std::vector<Operation> failure;

  friend bool operator==(const Txn&, const Txn&) = default;
};

struct Operation {
  std::variant<Range, Put, Delete, Txn> what;

  friend bool operator==(const Operation&, const Operation&) = default;
};

void Encode(std::string& out, const Txn& txn);
// The result's views point into the input. Fails with kCorruption or kUnsupported.
Result<Txn> DecodeTxn(Decoder& in);

// --- Range reads.
//
// Filters, sorts, limits and counts the keys at one sequence, as etcd does.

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
  // The number of keys in the range, if known. Avoids reading keys beyond the limit.
  std::optional<std::int64_t> count{};
  Bounds created{};
  Bounds modified{};
  // A plain read pauses after about this many bytes and sets `resume_key`. 0: never.
  std::size_t chunk_bytes = 0;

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
