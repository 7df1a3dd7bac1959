// SPDX-License-Identifier: Apache-2.0
//
// The read path chooses a View and a sequence, then runs a point read or a scan
// (db/read/database_iterator.h). It serves writers and readers alike. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/read/cached_reads.h"
#include "db/read/database_iterator.h"
#include "db/read/point_read.h"
#include "db/read/read_mode.h"
#include "db/read/read_set.h"
#include "db/read/read_trace.h"
#include "db/read/scan_bounds.h"
#include "db/tree/counters.h"
#include "db/tree/engine_state.h"
#include "firn/database.h"

namespace firn {

class ReadPath {
 public:
  explicit ReadPath(const EngineState& state) : state_(state) {}

  // See Engine.
  Result<TracedRead> Get(std::string_view key, const ReadOptions& options,
                         ReadMode mode = ReadMode::kValues) const;
  Result<std::optional<TracedRead>> GetInMemory(std::string_view key, const Snapshot* snapshot,
                                                ReadMode mode) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options,
                                                           ReadMode mode) const;
  Result<std::vector<std::optional<std::string>>> MultiGetAt(
      std::span<const std::string_view> keys, std::span<const SequenceNumber> sequences,
      std::size_t bytes_max, ReadCaching caching) const;
  // Like MultiGetAt, at one snapshot and its time, and with each value's sequence and expiry.
  Result<std::vector<TracedRead>> MultiGetTraced(std::span<const std::string_view> keys,
                                                 const Snapshot& snapshot, std::size_t bytes_max,
                                                 ReadMode mode) const;
  // See db/traced_multi_get.h.
  CachedReads::Outcome MultiGetInMemory(CachedReads& batch, const Snapshot* snapshot) const;

  // Reads in a transaction's view, at its snapshot.
  Result<std::optional<std::string>> GetIn(const View& view, std::string_view key,
                                           const Snapshot& snapshot, ReadSet& reads,
                                           ReadMode mode) const;
  // If `usable` is an error, the iterator is empty and reports it. A transaction passes its own
  // `view`.
  std::unique_ptr<internal::DatabaseIterator> NewIterator(
      const ScanOptions& options, ScanScope scope = ScanScope::kAll, Result<void> usable = {},
      std::shared_ptr<const View> view = nullptr) const;
  // Opens side by side the tables that a scan of `prefix` would open one after another as it
  // starts.
  void OpenTablesAt(std::string_view prefix) const;

  // Call before the tree has rows of keyspaces. Until then, scans need not skip them.
  void ExpectKeyspaces() { expects_keyspaces_.store(true, std::memory_order_release); }

  const ReadCounters& counters() const { return counters_; }

 private:
  class CachedReadCall;
  class MultiGetCall;

  // The keys of a batch start in groups of this size, which exceeds a CPU's outstanding cache
  // misses.
  static constexpr std::size_t kReadsAtOnce = 16;

  Result<void> CheckReadable(const Snapshot* snapshot) const;
  // Returns the View to read, and sets `sequence`.
  ViewHold HoldForRead(const Snapshot* snapshot, SequenceNumber& sequence) const;
  Result<Found> Find(std::string_view key, const ReadOptions& options, ReadMode mode,
                     ReadContext& read_context, ReadTrace& trace) const;
  struct ValueRead {
    ReadMode mode;
    const Snapshot* snapshot;  // May be null.
    ReadTrace& trace;
  };
  // Resolves the newest version to a value, or nullopt if it is deleted or expired.
  Result<Found> ValueOf(const View& view, const Lookup& lookup, const Found& newest,
                        const ValueRead& read, ReadContext& read_context) const;
  UnixTime TimeToRead(const Snapshot* snapshot) const;
  // Also notes the expiry in the trace and the snapshot.
  bool HasExpired(std::optional<UnixTime> expires, const ValueRead& read) const;
  ValueContext ValueContextFor(ReadMode mode) const;
  void CountRead(const ReadTrace& trace, bool found) const;

  const EngineState& state_;
  std::atomic<bool> expects_keyspaces_{false};
  mutable ReadCounters counters_;
};

}  // namespace firn
