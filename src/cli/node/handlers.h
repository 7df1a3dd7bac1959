// SPDX-License-Identifier: Apache-2.0
//
// Handlers for the messages of docs/protocol/node.md. The figures in replies come from the engine;
// handlers only relay them. The engine and the log must outlive the node.
#pragma once

#include "cli/node/node.h"
#include "cli/node/plain_log.h"
#include "db/engine.h"
#include "firn/options.h"

namespace firn::node {

// The LSM shape that the protocol reports: 4 MiB memtables, level 0 compacted at four tables or 40
// MiB, and each level ten times larger than the one above.
Options NodeOptions();

inline constexpr std::size_t kScanReplyBytesMax = std::size_t{256} << 20;

// memtable_put, _get, _delete, _scan
void AddMemtableHandlers(Node& node, Engine& engine,
                         std::size_t scan_reply_bytes_max = kScanReplyBytesMax);
void AddTableHandlers(Node& node, Engine& engine);       // sstable_flush, sstable_lookup
void AddLevelHandlers(Node& node, Engine& engine);       // lsm_level_info, lsm_read, lsm_compact…
void AddStatisticsHandlers(Node& node, Engine& engine);  // stats
void AddLogHandlers(Node& node, PlainLog& log);          // wal_append, _read, _info, _recover

// Registers all of the above.
void AddHandlers(Node& node, Engine& engine, PlainLog& log);

// Names the source that resolved a read: "memtable", "L0", …, or "" if none did.
std::string PlaceOf(const ReadTrace& trace);

// Writes the field, as null if there is no value.
void TextOrNull(JsonWriter& reply, std::string_view name, const std::optional<std::string>& value);

}  // namespace firn::node
