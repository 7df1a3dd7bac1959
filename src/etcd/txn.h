// SPDX-License-Identifier: Apache-2.0
//
// etcd transactions, as the log stores them.
//
// In the replicated log, a standalone operation is a transaction of one. The log holds only what
// determines the change; the responding node sorts, limits and formats ranges.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/coding.h"
#include "etcd/rows.h"
#include "firn/result.h"

namespace firn::etcd {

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

}  // namespace firn::etcd
