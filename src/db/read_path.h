// SPDX-License-Identifier: Apache-2.0
//
// The read path chooses a View and a sequence, then runs a point read (point_read.h) or a scan
// (db/iterator.h). Thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/engine_setup.h"
#include "db/iterator.h"
#include "db/point_read.h"
#include "db/tree.h"
#include "db/view.h"
#include "firn/database.h"

namespace firn {

// The result of a point read, with its trace.
struct TracedRead {
  std::optional<std::string> value;
  SequenceNumber sequence;  // The write that produced the value.
  ReadTrace trace;
};

class ReadPath {
 public:
  ReadPath(const EngineSetup& setup, const CurrentView& view, const SnapshotList& snapshots,
           const std::atomic<bool>& has_keyspaces)
      : setup_(setup), view_(view), snapshots_(snapshots), has_keyspaces_(has_keyspaces) {}

  // See firn::Database. The caller checks that the database is open and owns the snapshot.
  Result<TracedRead> Get(std::string_view key, const ReadOptions& options) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options) const;
  // Like Get, but returns nullopt if the read needs disk I/O.
  Result<std::optional<TracedRead>> GetInMemory(std::string_view key,
                                                const Snapshot* snapshot) const;
  // If `usable` is an error, the iterator is empty and reports it.
  std::unique_ptr<internal::DatabaseIterator> NewIterator(const ScanOptions& options,
                                                          Result<void> usable,
                                                          ScanScope scope = ScanScope::kAll) const;

  // Reads in a transaction's view, at its snapshot.
  Result<std::optional<std::string>> GetIn(const View& view, std::string_view key,
                                           SequenceNumber as_of, ReadSet& reads) const;
  std::unique_ptr<internal::DatabaseIterator> NewIteratorIn(ViewHold hold,
                                                            const ScanOptions& options,
                                                            Result<void> usable,
                                                            ScanScope scope) const;

  const ReadCounters& counters() const { return counters_; }

 private:
  // The state that a read sees. Valid within its epoch.
  struct ReadPoint {
    const View* view;
    SequenceNumber sequence;
  };
  // A ReadPoint that keeps its View alive.
  struct HeldReadPoint {
    ViewHold hold;
    SequenceNumber sequence;
    // The View holds all writes up to this; published before it was taken.
    SequenceNumber complete;
  };
  std::unique_ptr<internal::DatabaseIterator> MakeIterator(HeldReadPoint point,
                                                           const ScanOptions& options,
                                                           Result<void> usable,
                                                           ScanScope scope) const;
  ReadPoint Choose(const Snapshot* snapshot) const;
  HeldReadPoint ChooseAndHold(const Snapshot* snapshot) const;

  Result<Found> Find(std::string_view key, const ReadOptions& options, ReadContext& scope,
                     ReadTrace& trace) const;
  // Resolves the newest version to a value, or nullopt if it is deleted or expired.
  Result<Found> ValueOf(const View& view, const Lookup& lookup, const Found& newest,
                        ReadContext& scope) const;
  void Count(const ReadTrace& trace, bool found) const;

  const EngineSetup& setup_;
  const CurrentView& view_;
  const SnapshotList& snapshots_;
  const std::atomic<bool>& has_keyspaces_;
  mutable ReadCounters counters_;
};

}  // namespace firn
