// SPDX-License-Identifier: Apache-2.0
//
// The store as a file that etcd can restore from: every revision since the last compaction, leases,
// users and roles.
#pragma once

#include <memory>
#include <string>

#include "etcd/bolt.h"
#include "etcd/rows.h"
#include "firn/result.h"
#include "replica/etcd_rows.h"
#include "replica/replica.h"

namespace firn::server {

// A store whose past stays readable while this is there, though it may be compacted meanwhile.
struct HeldStore {
  EtcdNow now;
  std::unique_ptr<HistoricalReader> first{};   // At the last compaction. Null: nothing was written.
  std::unique_ptr<etcd::RowCursor> changes{};  // The row of each revision since.
};
// kBusy: it is compacted again and again.
Result<HeldStore> HoldStore(const Replica& replica);

// Takes memory for the name and revision of each key that is there at the last compaction. Returns
// the head (bolt.h).
Result<std::string> ExportSnapshot(const HeldStore& store, etcd::BoltWriter::Append append);

}  // namespace firn::server
