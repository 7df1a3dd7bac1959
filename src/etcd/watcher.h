// SPDX-License-Identifier: Apache-2.0
//
// A watcher: what a client has asked to watch, and how far it has been served. WatchHub delivers
// its events.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "etcd/row_reader.h"
#include "etcd/rows.h"

namespace firn::etcd {

// The encoding of an event is `bytes`, with each of `values` inserted at its offset. Large values
// thus stay in the buffers that they were read into.
struct EncodedEvent {
  struct Value {
    std::size_t offset = 0;
    std::shared_ptr<const std::string> bytes;
  };

  std::size_t size() const {
    std::size_t total = bytes.size();
    for (const Value& value : values) {
      total += value.bytes->size();
    }
    return total;
  }

  std::string bytes;
  std::vector<Value> values{};  // In order.
};
// Encoded once and shared by all recipients.
using SharedEvent = std::shared_ptr<const EncodedEvent>;

struct Watcher;

// One notification for a watcher.
struct WatchNotification {
  std::int64_t watch = 0;             // Watch ID, or kAllWatches.
  std::uint64_t revision = 0;         // Store revision at delivery.
  std::vector<SharedEvent> events{};  // Empty in a progress notification.
  std::uint64_t compacted = 0;        // If nonzero, the watch ends: its events were compacted.
  std::uint64_t question = 0;         // The AskProgress call that this answers.
  std::string failure{};              // If not empty, the watch ends: its events are unreadable.
  const Watcher* watcher = nullptr;   // Set with events. Valid during the call.
};
inline constexpr std::int64_t kAllWatches = -1;

// A client's stream. Thread-safe.
class WatchReceiver {
 public:
  virtual ~WatchReceiver() = default;
  // Must not block or drop the notification.
  virtual void Take(WatchNotification notification) = 0;
  // Like Take, for events. If the receiver lacks the memory, it returns false and has no room for a
  // while. The events are then read again.
  virtual bool Offer(WatchNotification notification) {
    Take(std::move(notification));
    return true;
  }
  // While false, the receiver's watchers fall behind. WatchHub::NoteRoom resumes them.
  virtual bool HasRoom() const = 0;
  // A receiver may keep its room for the watch whose events it has refused.
  virtual bool HasRoomFor(std::int64_t /*watch*/) const { return HasRoom(); }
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

inline constexpr std::uint64_t kNoRevisionLimit = std::numeric_limits<std::uint64_t>::max();

// The events [begin, end) of an EventReader's batch.
struct EventRun {
  std::uint32_t begin = 0;
  std::uint32_t end = 0;
};

struct Watcher : std::enable_shared_from_this<Watcher> {
  enum class Place : std::uint8_t {
    kFeed,    // At the feed's position.
    kBehind,  // Waits for the disk, or for room in its receiver.
    kPaused,  // Has reached `pause_at`.
  };

  Watcher(std::shared_ptr<WatchReceiver> to, WatchRequest watch)
      : receiver(std::move(to)), request(std::move(watch)), next(request.start) {}

  bool HasRoom() const { return receiver->HasRoomFor(request.id); }
  void DropPending() {
    std::vector<EventRun>().swap(pending);
    pending_from = 0;
  }

  const std::shared_ptr<WatchReceiver> receiver;
  const WatchRequest request;
  std::atomic<bool> is_removed{false};

  // Only the feed task may access these.
  Place place = Place::kBehind;
  std::uint64_t pause_at = kNoRevisionLimit;  // The revision of a waiting progress request.

  // Only the feed task changes this, and only while it owns the watcher. A synced watcher is at the
  // feed's position, or behind it only because of the disk.
  bool is_synced = false;

  // Only the task that currently owns the watcher may access the fields below.
  std::uint64_t next;                      // The first undelivered revision.
  std::uint64_t until = kNoRevisionLimit;  // The last revision that its owner may deliver.
  std::uint64_t compacted = 0;             // The store's, when the watcher was last not synced.
  std::shared_ptr<const RowReader> pin{};  // Pins the history while it is synced but behind.
  std::vector<EventRun> pending{};
  std::uint64_t pending_from = 0;  // The revision of the first pending event, or 0.
  bool needs_disk = false;         // `pending` lacks an event that was refused, or not in memory.
  std::size_t slot = 0;            // Its position in a group of its WatcherIndex.
  std::chrono::nanoseconds notified_at{0};
};
using WatcherPointer = std::shared_ptr<Watcher>;

}  // namespace firn::etcd
