// SPDX-License-Identifier: Apache-2.0
//
// One state of a replica's store, at a revision and a time, for the reads of clients.
//
// The applied time advances only with entries, so on a quiet cluster a view may still have keys
// that had expired when it was opened. Only reads that meet such a key pay for that (I-R46):
//
//   const UnixTime time = view.time();
//   …                                   // Any reads through the view or its snapshot.
//   if (view.MustReadAgain(time)) {     // Call Replica::Refresh, and read its view instead.
//
// Copies share their state. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/engine.h"
#include "format/keyspace_row.h"
#include "replica/state/database_row.h"
#include "replica/state/span_cursor.h"
#include "replica/state/wall_time.h"

namespace firn {

class RecentChanges;

class StoreView {
 public:
  // No key that expires by `now` may be returned. 0 accepts the applied time. If it may be as late
  // as `latest`, the log decides about the keys that expire in between.
  explicit StoreView(std::shared_ptr<const Engine> engine, UnixTime now = {}, UnixTime latest = {},
                     std::shared_ptr<const RecentChanges> recent_changes = nullptr);
  // For a store that no replica uses. Hides the keys that have expired by `wall`.
  static Result<StoreView> AtWallTime(const std::shared_ptr<const Engine>& engine, UnixTime wall);

  const Engine& engine() const { return *engine_; }
  const Snapshot& snapshot() const { return snapshot_; }
  std::uint64_t revision() const { return snapshot_.sequence(); }
  UnixTime time() const;
  // See wall_time.h. 0 unless the view is from a replica, or from AtWallTime.
  UnixTime wall_offset() const { return wall_offset_; }
  UnixTime wall_time() const { return WallTimeOf(time(), wall_offset_); }
  // Those of the view's own store. Null unless a replica has opened the view.
  const RecentChanges* recent_changes() const { return recent_changes_.get(); }
  // A read that meets a key which expires by this time must be repeated.
  UnixTime due() const { return *due_; }

  bool MustReadAgain(UnixTime time_before) const;
  // These hide the keys that had expired when the view was opened. Earlier reads met none of them,
  // and stay valid. The first needs a later entry to be applied, and spares the keys that were live
  // for it. The second asks no other member.
  void CatchUpWithLog() const;
  void CatchUpWithClock() const;

  // All reads may wait for the disk. The caller checks that a named keyspace exists in the view.

  // The trace has the expiry. Fails with kInvalidArgument for a key that the keyspaces have taken.
  Result<TracedRead> Get(std::uint32_t keyspace, std::string_view key,
                         ReadMode mode = ReadMode::kValues) const;
  // Like Get for each of the single keys, but their disk reads overlap. Reads at least the first
  // key, and may stop after any. Only a single value exceeds `bytes_max`.
  Result<std::vector<TracedRead>> MultiGet(std::span<const Span> keys, std::size_t bytes_max,
                                           ReadMode mode = ReadMode::kValues) const;
  Result<RangeEstimate> Estimate(const Span& span) const;
  // The view must outlive the cursor.
  SpanCursor Scan(const Span& span, SpanScan scan = {}) const;

  Result<DatabaseRow> ReadDatabase() const;
  Result<std::optional<KeyspaceRow>> FindKeyspace(std::string_view name) const;
  struct NamedKeyspace {
    std::string name;
    KeyspaceRow row;
  };
  // In the order of their names.
  Result<std::vector<NamedKeyspace>> ListKeyspaces(std::string_view after = {},
                                                   std::size_t count_max = SIZE_MAX) const;

 private:
  Result<void> CheckNotTaken(const Span& key) const;

  std::shared_ptr<const Engine> engine_;
  std::shared_ptr<const RecentChanges> recent_changes_;
  Snapshot snapshot_;
  UnixTime wall_offset_;
  UnixTime opened_at_;
  std::shared_ptr<std::atomic<UnixTime>> due_;  // Its upper bound. 0 once it has caught up.
};

}  // namespace firn
