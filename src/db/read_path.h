// SPDX-License-Identifier: Apache-2.0
//
// The way of a read: it chooses the state that it sees, a View and a sequence, and then looks for
// one key (point_read.h) or scans (db/iterator.h). Thread-safe.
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

// A point read with the way it took.
struct TracedRead {
  std::optional<std::string> value;
  SequenceNumber sequence;  // Of the write that made the value.
  ReadTrace trace;
};

class ReadPath {
 public:
  ReadPath(const EngineSetup& setup, const CurrentView& view, const SnapshotList& snapshots,
           const std::atomic<bool>& has_keyspaces)
      : setup_(setup), view_(view), snapshots_(snapshots), has_keyspaces_(has_keyspaces) {}

  // As those of firn::Database. Whether the database is open and the snapshot is of it has been
  // checked.
  Result<TracedRead> Get(std::string_view key, const ReadOptions& options) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options) const;
  // As Get, where memory holds all that it needs. Nothing: the disk is needed.
  Result<std::optional<TracedRead>> GetInMemory(std::string_view key,
                                                const Snapshot* snapshot) const;
  // With an error in `usable` it stays empty and shows that.
  std::unique_ptr<internal::DatabaseIterator> NewIterator(const ScanOptions& options,
                                                          Result<void> usable,
                                                          ScanScope scope = ScanScope::kAll) const;

  // The same in a view that a transaction has made, as of its snapshot.
  Result<std::optional<std::string>> GetIn(const View& view, std::string_view key,
                                           SequenceNumber as_of, ReadSet& reads) const;
  std::unique_ptr<internal::DatabaseIterator> NewIteratorIn(ViewHold hold,
                                                            const ScanOptions& options,
                                                            Result<void> usable,
                                                            ScanScope scope) const;

  const ReadCounters& counters() const { return counters_; }

 private:
  // A state that a read sees, for as long as it is in its epoch.
  struct ReadPoint {
    const View* view;
    SequenceNumber sequence;
  };
  // The same for as long as it is held.
  struct HeldReadPoint {
    ViewHold hold;
    SequenceNumber sequence;
    SequenceNumber complete;  // Published before the View was taken: it holds all up to this one.
  };
  std::unique_ptr<internal::DatabaseIterator> MakeIterator(HeldReadPoint point,
                                                           const ScanOptions& options,
                                                           Result<void> usable,
                                                           ScanScope scope) const;
  ReadPoint Choose(const Snapshot* snapshot) const;
  HeldReadPoint ChooseAndHold(const Snapshot* snapshot) const;

  Result<Found> Find(std::string_view key, const ReadOptions& options, ReadContext& scope,
                     ReadTrace& trace) const;
  // From the newest version to the value; nothing where there is none.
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
