// SPDX-License-Identifier: Apache-2.0
//
// A watcher: some keys of which somebody wants to hear what happens to them, and who that is.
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

// Encoded once for all who get it.
using SharedEvent = std::shared_ptr<const std::string>;

// What a watcher is told.
struct WatchNews {
  std::int64_t watch = 0;             // Its id, or kAllWatches.
  std::uint64_t revision = 0;         // Of the store when it was told.
  std::vector<SharedEvent> events{};  // Empty: it has been told all up to the revision.
  std::uint64_t compacted = 0;  // Not 0: the watch ends, since what it missed is not kept any more.
  std::uint64_t question = 0;   // Of AskProgress, which this answers.
};
inline constexpr std::int64_t kAllWatches = -1;

// A client's stream. Thread-safe.
class WatchReceiver {
 public:
  virtual ~WatchReceiver() = default;
  // Does not block, and takes everything.
  virtual void Take(WatchNews news) = 0;
  // While it has no room, its watchers are behind. WatchHub::NoteRoom says that it has some again.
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
  bool wants_progress = false;  // To hear now and then that nothing has happened.

  KeyInterval keys() const { return {.key = key, .end = end}; }
};

struct Watcher : std::enable_shared_from_this<Watcher> {
  Watcher(std::shared_ptr<WatchReceiver> to, WatchRequest asked)
      : receiver(std::move(to)), request(std::move(asked)), next(request.start) {}

  const std::shared_ptr<WatchReceiver> receiver;
  const WatchRequest request;
  std::atomic<bool> is_removed{false};

  // The rest belongs to the task that has the watcher in its hands.
  std::uint64_t next;      // The first revision that it was not told of.
  bool is_synced = false;  // It is told at once.
  std::vector<SharedEvent> gathered{};
  std::uint64_t gathered_from = 0;  // The revision of the first of them.
  std::chrono::nanoseconds told_at{0};
};
using WatcherPointer = std::shared_ptr<Watcher>;

// --- Watcher index.
//
// Watchers by what they watch. Those of one key and those of all keys with a prefix, which is what
// nearly all programs ask for, are found by a hash: one look for each length of a prefix that is
// watched. Other ranges are looked through, one after another.

class WatcherIndex {
 public:
  void Add(WatcherPointer watcher);
  void Remove(const Watcher& watcher);
  // Takes out those that were removed by their clients.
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
  std::map<std::size_t, ByText> of_prefixes_;  // By their length.
  std::map<std::pair<std::string, std::string>, Watchers> of_ranges_;
};

// --- Event reader.
//
// Gives watchers the events of some revisions, as the rows of the store tell them: the row of a
// revision names the keys that it changed, and the keys are read as they were then. So what has
// just happened and what happened long ago are told in the same way, and applying a write costs
// nothing for it. One thread.

// A key as it was after a revision; its views hold while it is encoded.
struct EventKey {
  std::string_view key;
  KeyRow row{};
  std::string_view value{};
};
struct Event {
  bool is_delete = false;  // Then only the key and the revision that deleted it count.
  EventKey key;
  std::optional<EventKey> previous{};  // Before the revision.
};
using EncodeEvent = std::function<std::string(const Event&)>;

// A store as it is now, with its past.
struct WatchedStore {
  std::shared_ptr<const History> history;
  StoreState state;
};

class EventReader {
 public:
  // Both outlive it.
  EventReader(const EncodeEvent& encode, const WatcherIndex& watchers)
      : encode_(encode), watchers_(watchers) {}

  struct Revisions {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  // Gathers in each watcher what is new to it of these revisions, which the store has reached.
  // `touched` are the watchers that have gathered something. Returns the revision that it came to:
  // less than the last if the next is no longer kept, or if enough was gathered.
  Result<std::uint64_t> Gather(const WatchedStore& store, const Revisions& revisions,
                               std::vector<Watcher*>& touched);

 private:
  struct Moments {
    std::uint64_t before = 0;  // Of the revision before; 0: it is not known.
    std::uint64_t of = 0;
  };
  // An event, encoded for whoever has asked for it first.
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
  std::unique_ptr<RowReader> rows_;  // Of the store as it is now.
  std::vector<Watcher*>* touched_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace firn::etcd
