// SPDX-License-Identifier: Apache-2.0
//
// The building blocks of WatchHub: watchers, an index of them by key, and a reader for events.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "etcd/rows.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"

namespace firn::etcd {

// --- Watcher.

// Encoded once and shared by all recipients.
using SharedEvent = std::shared_ptr<const std::string>;

// One notification for a watcher.
struct WatchNotification {
  std::int64_t watch = 0;             // Watch ID, or kAllWatches.
  std::uint64_t revision = 0;         // Store revision at delivery.
  std::vector<SharedEvent> events{};  // Empty in a progress notification.
  std::uint64_t compacted = 0;        // If nonzero, the watch ends: its events were compacted.
  std::uint64_t question = 0;         // The AskProgress call that this answers.
};
inline constexpr std::int64_t kAllWatches = -1;

// A client's stream. Thread-safe.
class WatchReceiver {
 public:
  virtual ~WatchReceiver() = default;
  // Must not block or drop the notification.
  virtual void Take(WatchNotification notification) = 0;
  // While false, the receiver's watchers fall behind. WatchHub::NoteRoom resumes them.
  virtual bool HasRoom() const = 0;
};

struct WatchRequest {
  std::int64_t id = 0;
  std::string key;
  std::string end{};
  std::uint64_t start = 0;  // The first revision of interest.
  bool wants_puts = true;
  bool wants_deletes = true;
  bool wants_previous = false;
  bool wants_progress = false;  // Requests periodic notifications while idle.

  KeyInterval keys() const { return {.key = key, .end = end}; }
};

struct Watcher : std::enable_shared_from_this<Watcher> {
  Watcher(std::shared_ptr<WatchReceiver> to, WatchRequest watch)
      : receiver(std::move(to)), request(std::move(watch)), next(request.start) {}

  // Moves the pending events into a notification.
  WatchNotification Drain(std::uint64_t revision, std::chrono::nanoseconds now) {
    notified_at = now;
    return {.watch = request.id, .revision = revision, .events = std::exchange(pending, {})};
  }

  const std::shared_ptr<WatchReceiver> receiver;
  const WatchRequest request;
  std::atomic<bool> is_removed{false};

  // Only the task that currently owns the watcher may access the fields below.
  std::uint64_t next;      // The first undelivered revision.
  bool is_synced = false;  // Served by the feed task.
  std::vector<SharedEvent> pending{};
  std::uint64_t pending_from = 0;  // The revision of the first pending event.
  std::chrono::nanoseconds notified_at{0};
};
using WatcherPointer = std::shared_ptr<Watcher>;

// --- Watcher index.
//
// Finds watchers by key. Single keys and prefixes, by far the most common, use hash tables, with
// one lookup per watched prefix length. Other ranges are scanned linearly.

class WatcherIndex {
 public:
  void Add(WatcherPointer watcher);
  void Remove(const Watcher& watcher);
  // Drops watchers marked `is_removed`.
  void DropRemoved();

  // The pointers are valid until the index changes.
  std::vector<Watcher*> Find(std::string_view key) const;
  std::vector<Watcher*> All() const;

  bool empty() const { return size_ == 0; }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>()(text);
    }
  };
  using Watchers = std::vector<WatcherPointer>;
  using ByText = std::unordered_map<std::string, Watchers, Hash, std::equal_to<>>;

  Watchers& GroupOf(const WatchRequest& request);

  std::size_t size_ = 0;
  ByText by_key_;
  std::map<std::size_t, ByText> by_prefix_;  // By prefix length.
  std::map<std::pair<std::string, std::string>, Watchers> by_range_;
};

// --- Event reader.
//
// Reconstructs events from rows: a history row lists the keys that a revision changed, and each key
// is read as of that revision. Live and historical events share this path, so watches add no cost
// to applying a write. Not thread-safe.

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
