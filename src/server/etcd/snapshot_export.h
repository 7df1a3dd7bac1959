// SPDX-License-Identifier: Apache-2.0
//
// Writes a file that etcd can restore: every revision since the last compaction, plus leases, users
// and roles. Blocks on disk I/O.
#pragma once

#include <memory>
#include <string>

#include "etcd/bolt_writer.h"
#include "firn/result.h"
#include "replica/historical_reader.h"
#include "replica/replica.h"

namespace firn::server {

// Pins a store's history against concurrent compactions.
struct PinnedStore {
  EtcdNow now;
  std::unique_ptr<HistoricalReader> first{};   // At the last compaction; null if empty.
  std::unique_ptr<etcd::RowCursor> changes{};  // The history rows since then.
};

// Returns kBusy if every attempt races with a compaction.
Result<PinnedStore> PinStore(const Replica& replica);

// Holds the name and revision of every key live at the last compaction in memory. Returns the file
// header (bolt.h).
Result<std::string> ExportSnapshot(const PinnedStore& store, etcd::BoltWriter::Append append);

}  // namespace firn::server
