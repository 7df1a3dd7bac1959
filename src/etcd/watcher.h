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
  virtual void Take(WatchNotification news) = 0;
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
  Watcher(std::shared_ptr<WatchReceiver> to, WatchRequest asked)
      : receiver(std::move(to)), request(std::move(asked)), next(request.start) {}

  const std::shared_ptr<WatchReceiver> receiver;
  const WatchRequest request;
  std::atomic<bool> is_removed{false};

  // Only the task that currently owns the watcher may access the fields below.
  std::uint64_t next;      // The first undelivered revision.
  bool is_synced = false;  // Served by the feed task.
  std::vector<SharedEvent> gathered{};
  std::uint64_t gathered_from = 0;  // The revision of the first gathered event.
  std::chrono::nanoseconds told_at{0};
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

  void VisitWatchersOf(std::string_view key, const std::function<void(Watcher&)>& visit) const;
  void VisitAll(const std::function<void(const WatcherPointer&)>& visit) const;

  std::size_t size() const { return size_; }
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

  Watchers& PlaceOf(const WatchRequest& request);
  void EraseIfEmpty(const WatchRequest& request);

  std::size_t size_ = 0;
  ByText of_keys_;
  std::map<std::size_t, ByText> of_prefixes_;  // By prefix length.
  std::map<std::pair<std::string, std::string>, Watchers> of_ranges_;
};

// --- Event reader.
//
// Reconstructs events from rows: a history row lists the keys that a revision changed, and each key
// is read as of that revision. Live and historical events share this path, so watches add no cost
// to applying a write. Not thread-safe.

// A key as of a revision. The views are valid while the event is being encoded.
struct EventKey {
  std::string_view key;
  KeyRow row{};
  std::string_view value{};
};
struct Event {
  bool is_delete = false;  // If set, only the key and its mod revision are valid.
  EventKey key;
  std::optional<EventKey> previous{};  // Before the revision.
};
using EncodeEvent = std::function<std::string(const Event&)>;

// A store's current state and its history.
struct WatchedStore {
  std::shared_ptr<const History> history;
  StoreState state;
};

class EventReader {
 public:
  // Both arguments must outlive the reader.
  EventReader(const EncodeEvent& encode, const WatcherIndex& watchers)
      : encode_(encode), watchers_(watchers) {}

  struct Revisions {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  // Appends undelivered events from `revisions`, which the store must have reached, to each
  // watcher. Lists watchers that got events in `touched`. Returns the last revision read, stopping
  // early at a compacted revision or when the batch is full.
  Result<std::uint64_t> Gather(const WatchedStore& store, const Revisions& revisions,
                               std::vector<Watcher*>& touched);

 private:
  struct Moments {
    std::uint64_t before = 0;  // The previous revision's sequence, or 0 if unknown.
    std::uint64_t of = 0;
  };
  // An event's encodings, each built on first use.
  struct Encoded {
    SharedEvent plain;
    SharedEvent with_previous;
  };

  Result<void> GatherChange(const Change& change, std::uint64_t revision, const Moments& sequences);
  Result<SharedEvent> Encode(const Change& change, std::uint64_t revision, const Moments& sequences,
                             bool with_previous);

  const EncodeEvent& encode_;
  const WatcherIndex& watchers_;
  const WatchedStore* store_ = nullptr;
  std::unique_ptr<RowReader> rows_;  // Reads the current state.
  std::vector<Watcher*>* touched_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace firn::etcd
