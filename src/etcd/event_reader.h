// SPDX-License-Identifier: Apache-2.0
//
// Reconstructs events from rows: a history row lists the keys that a revision changed, and each key
// is read as of that revision. Live and historical events share this path, so watches add no cost
// to applying a write. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "etcd/range.h"
#include "etcd/row_reader.h"
#include "etcd/rows.h"
#include "etcd/store.h"
#include "etcd/watcher.h"
#include "etcd/watcher_index.h"
#include "firn/result.h"

namespace firn::etcd {

struct Event {
  bool is_delete = false;  // If set, only the key and its mod revision are valid.
  KeyValue key;
  std::optional<KeyValue> previous{};  // Before the revision.
};
using EncodeEvent = std::function<std::string(const Event&)>;

// A store's current state and its history.
struct WatchedStore {
  std::shared_ptr<const History> history;
  StoreState state;
};

class EventReader {
 public:
  // Reads one batch. The arguments must outlive the reader.
  EventReader(const WatchedStore& store, const EncodeEvent& encode, const WatcherIndex& watchers)
      : history_(*store.history),
        compacted_(store.state.compacted),
        encode_(encode),
        watchers_(watchers) {}

  // Appends the undelivered events of revisions [first, last], which the store must have reached,
  // to each watcher. Returns the last revision read, stopping early at a compacted revision or when
  // the batch is full.
  Result<std::uint64_t> ReadRevisions(std::uint64_t first, std::uint64_t last);
  // The watchers that got events.
  const std::vector<Watcher*>& touched() const { return touched_; }

 private:
  Result<void> QueueEvent(const Change& change, std::uint64_t revision);
  Result<SharedEvent> Encode(const Change& change, std::uint64_t revision, bool with_previous);

  const History& history_;
  const std::int64_t compacted_;
  const EncodeEvent& encode_;
  const WatcherIndex& watchers_;
  std::unique_ptr<RowReader> rows_;      // Reads the current state.
  std::uint64_t sequence_ = 0;           // The sequence of the revision being read.
  std::uint64_t previous_sequence_ = 0;  // 0 if unknown.
  std::vector<Watcher*> touched_;
  std::size_t bytes_ = 0;
};

}  // namespace firn::etcd
