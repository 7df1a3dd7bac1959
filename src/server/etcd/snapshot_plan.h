// SPDX-License-Identifier: Apache-2.0
//
// Lists the versions of keys that a snapshot holds, in the order of etcd's revisions and with their
// sizes. It scans the key rows and value rows once, and reads no separated value. Takes 16 bytes of
// memory for each version, and holds each key once. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "db/read/version_scan.h"
#include "etcd/store.h"
#include "firn/result.h"

namespace firn::server {

struct PlannedVersion {
  std::uint64_t sequence = 0;    // Of its 'k' row.
  std::uint32_t key = 0;         // See SnapshotPlan::KeyOf.
  std::uint32_t bytes : 31 = 0;  // Its mvccpb.KeyValue, serialized.
  std::uint32_t is_delete : 1 = 0;
};

class SnapshotPlan {
 public:
  // `view` holds the history of `state`, which must stay pinned. It is null if the store is empty.
  SnapshotPlan(const std::shared_ptr<const View>& view, const etcd::StoreState& state);

  // Does a part of the work, and blocks on disk I/O. Returns true when the plan is complete.
  Result<bool> Step();

  const std::deque<PlannedVersion>& versions() const { return versions_; }
  // The revision of each delete among them, in order.
  const std::deque<std::uint64_t>& revisions_of_deletes() const { return revisions_of_deletes_; }
  std::string KeyOf(const PlannedVersion& version) const;
  std::size_t key_bytes() const { return keys_.size(); }

 private:
  Result<void> AddVersion();
  Result<std::uint64_t> ValueBytesAt(std::string_view key, SequenceNumber sequence);
  Result<void> FindRevisionsOfDeletes();

  const SequenceNumber since_;
  // Released once the plan is complete, because they pin tables and memtables.
  std::unique_ptr<VersionScan> key_rows_;
  std::unique_ptr<VersionScan> value_rows_;
  std::unique_ptr<VersionScan> history_rows_;

  // Deques grow without a second copy.
  std::deque<PlannedVersion> versions_;
  std::deque<std::uint64_t> revisions_of_deletes_;
  std::deque<char> keys_;
  std::deque<std::int64_t> key_starts_{0};  // And the end of the last key.
  std::string last_key_;
};

}  // namespace firn::server
