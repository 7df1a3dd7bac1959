// SPDX-License-Identifier: Apache-2.0
//
// A write that waits for its turn, in a queue or in a transaction.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/task.h"
#include "firn/database.h"

namespace firn::node {

struct Operation {
  using Kind = BatchEntry::Kind;

  std::shared_ptr<Database> keyspace{};
  Kind kind = Kind::kPut;
  std::string key{};
  std::optional<std::string> value{};  // For kDeleteRange, the upper bound.
  std::int64_t delta = 0;
  std::optional<std::chrono::milliseconds> expire_after{};  // Counts from the write.
  std::shared_ptr<std::int64_t> sum{};  // Makes a kAdd an increment, and gets its result.
};

void ApplyOperation(const Operation& operation, Transaction& transaction);

// Writes all operations or none. In a directory, this call or its task blocks.
Task<void> WriteOperations(std::span<const Operation* const> operations, WriteOptions options);

}  // namespace firn::node
