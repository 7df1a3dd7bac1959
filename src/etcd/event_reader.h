// SPDX-License-Identifier: Apache-2.0
//
// Reconstructs events from rows: a history row lists the keys that a revision changed, and each key
// is read as of that revision. Live and historical events share this path, so watches add no cost
// to applying a write. A batch holds each event once, and its watchers only note which runs of it
// are theirs, so memory grows with the sum of events and watchers. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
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
  // The buffers of the two values. Each is null if its value has no row of its own.
  std::shared_ptr<const std::string> value_row{};
  std::shared_ptr<const std::string> previous_value_row{};
};
using EncodeEvent = std::function<EncodedEvent(const Event&)>;

// A store's current state and its history.
struct WatchedStore {
  std::shared_ptr<const History> history;
  StoreState state;
  const void* identity = nullptr;  // Changes when a snapshot replaces the store.
};

class EventReader {
 public:
  enum class Source : std::uint8_t {
    kMemory,  // Never waits for the disk, and sets Watcher::needs_disk instead.
    kDisk,    // Reads the rows of many events at once.
  };
  // The most that a reader holds in rows that it has not encoded yet, unless one row is larger.
  static constexpr std::size_t kReadAheadBytesMax = std::size_t{4} << 20;

  // The arguments must outlive the reader.
  EventReader(const WatchedStore& store, const EncodeEvent& encode, const WatcherIndex& watchers,
              Source source)
      : history_(*store.history), encode_(encode), watchers_(watchers), source_(source) {}

  // A revision is read whole, however large. With this, the reader locks `turn` before it holds a
  // large one, and until it is destroyed.
  void TakeTurnsAt(Mutex& turn) { turn_ = &turn; }

  // Call first, and once. Finds the undelivered changes of revisions [first, last], which the store
  // must have reached. Stops early after many changes, at a compacted revision, or at one that the
  // source lacks.
  Result<void> FindChanges(std::uint64_t first, std::uint64_t last);
  // Makes a batch of their events pending in the watchers, whole revisions only. Only its first
  // revision waits for the disk. Returns the last revision read, which is `first - 1` if not even
  // the first was found.
  Result<std::uint64_t> ReadBatch();
  // The watchers that the last batch has events for.
  const std::vector<Watcher*>& touched() const { return touched_; }
  // Lists a watcher's pending events, which must be of the last batch.
  std::vector<SharedEvent> PendingEventsOf(const Watcher& watcher) const;
  // Whether changes for another batch have been found.
  bool has_more() const { return !changes_.empty(); }
  // Whether rows of another batch have been read already.
  bool has_read_ahead() const { return has_more() && IsLoaded(changes_.front()); }
  // The size of the events of all batches.
  std::size_t encoded_bytes() const { return bytes_; }
  // Pins the history that revision `first` and later ones need.
  const std::shared_ptr<const RowReader>& pin() const { return pin_; }

 private:
  // The 'k' and 'v' rows of a key at one sequence. They are loaded in this order.
  struct KeyVersion {
    std::uint64_t sequence = 0;
    std::size_t missing = 0;  // Rows that are needed, but not loaded yet.
    std::optional<std::string> key_row{};
    std::shared_ptr<const std::string> value_row{};
  };
  struct WatchedChange {
    bool is_delete = false;
    std::string key;
    std::uint64_t revision = 0;
    KeyVersion current{};
    KeyVersion previous{};
  };
  struct BatchEvent {
    bool is_delete = false;
    std::string key;
    std::uint64_t revision = 0;
    SharedEvent plain;  // Each is null if no watcher gets it.
    SharedEvent with_previous;
  };
  static bool IsLoaded(const WatchedChange& change) {
    return change.current.missing == 0 && change.previous.missing == 0;
  }

  // Returns nullopt if the key does not exist. The result points into the arguments.
  static Result<std::optional<KeyValue>> DecodeKeyValue(std::string_view key,
                                                        const KeyVersion& version);

  Result<void> FindInMemory(std::uint64_t last);
  Result<void> FindOnDisk(std::uint64_t last);
  // Takes the history row of the revision after `found_`. Returns whether to continue.
  Result<bool> AddRevision(std::string_view row, std::uint64_t sequence);
  bool MayFindMore() const;
  void AddChange(const Change& change, std::uint64_t sequence);

  void AwaitTurn();
  Result<void> ReadAhead();
  // Returns false if a row is not in memory.
  bool LoadFromMemory(std::string_view key, KeyVersion& version);
  Result<void> QueueEvent(WatchedChange& change);
  // Returns null if a row is not in memory.
  Result<SharedEvent> Encode(WatchedChange& change, bool with_previous);

  const History& history_;
  const EncodeEvent& encode_;
  const WatcherIndex& watchers_;
  const Source source_;
  Mutex* turn_ = nullptr;
  std::optional<MutexLock> turn_lock_;  // Outlives the changes and events.
  std::shared_ptr<const RowReader> pin_;
  std::uint64_t found_ = 0;  // The last revision whose changes were found.
  // The sequence of `found_`. It is 0 if that state is gone, and empty if its row is on disk.
  std::optional<std::uint64_t> sequence_ = 0;
  std::deque<WatchedChange> changes_;                              // Found, but not yet queued.
  std::map<std::uint64_t, std::unique_ptr<RowReader>> in_memory_;  // By sequence.
  std::vector<BatchEvent> batch_;
  std::vector<Watcher*> touched_;
  std::size_t found_pairs_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace firn::etcd
