// SPDX-License-Identifier: Apache-2.0
//
// Handlers for the messages of docs/reference/line-protocol.md. The figures in replies come from
// the engine; handlers only relay them. The engine and the log must outlive the node.
#pragma once

#include <cstddef>
#include <functional>

#include "cli/node/node.h"
#include "cli/node/plain_log.h"
#include "db/engine.h"
#include "firn/options.h"

namespace firn::node {

// The LSM shape that the protocol reports: 4 MiB memtables, level 0 compacted at four tables or 40
// MiB, and each level ten times larger than the one above.
Options NodeOptions();

// Returns a function that syncs the handlers' writes. Until then, only this process sees them.
std::function<Result<void>()> SyncerOf(Engine& engine);

inline constexpr std::size_t kScanReplyBytesMax = std::size_t{256} << 20;

void AddHandlers(Node& node, Engine& engine, PlainLog& log,
                 std::size_t scan_reply_bytes_max = kScanReplyBytesMax);

}  // namespace firn::node
