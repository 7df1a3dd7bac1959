// SPDX-License-Identifier: Apache-2.0
//
// What changes a store through etcd's API, as it stands in the replicated log. A put, a delete and
// a range by themselves are a transaction of one operation. Only what decides the change is in it:
// how a range is sorted, cut and shown is the business of the node that answers.
#pragma once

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

// --- Txn.

struct Range {
  KeyInterval keys;
  std::uint64_t revision = 0;  // 0: the state at this place in the transaction.

  friend bool operator==(const Range&, const Range&) = default;
};

struct Put {
  std::string_view key;
  std::string_view value{};
  std::uint64_t lease = 0;
  bool keeps_value = false;  // The key's value of now, and its lease of now, stay.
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

  KeyInterval keys;  // It must hold for all of them.
  Target target = Target::kVersion;
  Relation relation = Relation::kEqual;
  std::int64_t number = 0;
  std::string_view value{};  // Of kValue.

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
// Its views point into what is decoded. kCorruption, kUnsupported.
Result<Txn> DecodeTxn(Decoder& in);

// --- Range.
//
// What a range shows of the rows of one moment: filtered, sorted, cut and counted as etcd does.

struct RangeView {
  enum class Order : std::uint8_t { kNone = 0, kAscending = 1, kDescending = 2 };
  enum class Target : std::uint8_t { kKey = 0, kVersion = 1, kCreate = 2, kMod = 3, kValue = 4 };
  // Of revisions; 0: no bound.
  struct Bounds {
    std::int64_t min = 0;
    std::int64_t max = 0;

    bool Holds(std::uint64_t revision) const {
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
  // Of all keys in the range, where it is known: then those that the limit cuts off are not read.
  std::optional<std::int64_t> count{};
  Bounds created{};
  Bounds modified{};

  // Whether keys are shown as they come.
  bool is_plain() const {
    return target == Target::kKey && order != Order::kDescending && created.is_open() &&
           modified.is_open();
  }
};

struct RangeSummary {
  std::int64_t count = 0;  // Of all keys in the range, shown or not.
  bool has_more = false;   // The limit has cut something off.
};

// Is given each key that is shown, with its value unless only keys are asked for.
using ShowKey =
    std::function<void(std::string_view key, const KeyRow& row, std::string_view value)>;

Result<RangeSummary> ReadRange(const RowReader& rows, const KeyInterval& keys,
                               const RangeView& view, const ShowKey& show);

// One key with its value. False: it is absent.
Result<bool> ReadKey(const RowReader& rows, std::string_view key, const ShowKey& show);

}  // namespace firn::etcd
