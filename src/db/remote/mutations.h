// SPDX-License-Identifier: Apache-2.0
//
// Turns the operations of a WriteBatch into the mutations of a commit.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/remote/connection.h"
#include "db/write/key_set.h"
#include "wal/operations.h"

namespace firn::remote {

// The mutations refer to `operations`. Returns kUnsupported for a merge.
Result<void> AppendMutations(std::string_view operations, const KeyspaceId& keyspace,
                             std::vector<Mutation>& mutations);

// Gives the mutations their lifetime. Every write is synced, so the durability does not matter.
Result<void> ApplyWriteOptions(const WriteOptions& options, std::span<Mutation> mutations);

KeySet KeysWrittenBy(std::span<const Mutation> mutations);
// Returns stored keys (db/read/expiry_margin.h).
std::set<std::string> KeysRenewedBy(std::span<const Mutation> mutations);

}  // namespace firn::remote
