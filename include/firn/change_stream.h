// SPDX-License-Identifier: Apache-2.0
//
// An ordered stream of the writes after a given sequence, for feeding external replicas, indexes
// and caches. Options::keep_changes_for sets how long the database retains changes.
//
//   firn::ChangeStream changes = database.ChangesSince(last_seen).value();
//   while (const auto change = changes.Next().value()) {
//     …                                  // change->entry: a put, a delete, …
//     last_seen = change->sequence;      // The resume point, also for another process.
//   }                                    // Caught up: poll again later.
//
// With ChangeOptions, a stream has only some keys, or waits for the next change:
//
//   auto changes = orders.ChangesSince(last_seen, {.prefix = "eu/", .wait = 1min}).value();
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "firn/result.h"
#include "firn/write_batch.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class ChangeReader;
}  // namespace internal

// One operation from a ChangeStream.
struct Change {
  std::uint64_t sequence = 0;  // Increases with each operation, possibly with gaps.
  BatchEntry entry{};          // Valid until the next call. A dropped keyspace is a range delete.
  // True for the last operation of an atomic batch. Concurrent writes may appear as one batch.
  bool ends_batch = false;
};

// Chooses the changes of a stream, and how long it waits for one.
struct ChangeOptions {
  // Limits the stream to the keys with this prefix, in the handle's own keyspace. Without a prefix,
  // a keyspace's handle has all changes of that keyspace, and the database's handle those of all
  // keyspaces. A deleted range is cut to the prefix. A user needs read access only to these keys.
  std::optional<std::string> prefix{};
  // How long Next waits for a change. `std::chrono::milliseconds::max()` waits without a limit.
  std::chrono::milliseconds wait{0};
};

// The writes after a given sequence, in order. Database::ChangesSince creates the stream. Only
// Close is thread-safe.
class ChangeStream {
 public:
  // For internal use. Call Database::ChangesSince instead.
  explicit ChangeStream(std::unique_ptr<internal::ChangeReader> implementation);

  ChangeStream(ChangeStream&&) noexcept;
  ChangeStream& operator=(ChangeStream&&) noexcept;
  ~ChangeStream();

  // Returns the next change, or nullopt if there is none yet. Returns kNotFound if the required
  // changes have expired or were never retained, or if the consumer has seen writes that a restore
  // or power loss rolled back. The consumer must then copy all keys again. A Reader that has not
  // reached the consumer's sequence has no change yet, and detects a rollback once it has.
  //
  // With ChangeOptions::wait, it returns nullopt after that time without a change. On a cluster, it
  // waits longer while it connects to a member, or moves to another. If it finds none within the
  // URL's timeout and five seconds, it returns kUnavailable, and the next call tries again. Closing
  // the database ends the wait with kClosed. If the stream's keyspace is dropped, it returns that
  // as a range delete, and then kNotFound.
  Result<std::optional<Change>> Next();

  // Returns the sequence up to which Next has returned all changes. It also advances with writes to
  // other keys. So store it after a wait without a change, or else a quiet stream cannot resume
  // once its last change is older than the retention.
  std::uint64_t sequence() const;

  // Ends a wait on another thread. That call of Next and all later ones return kClosed.
  void Close() const;

  // If Next has just returned a merge, add or append, returns when that was written. A key that
  // expires at or before that time counts as missing. The change creates a missing key, which then
  // expires at `entry.expires`. Any other key keeps its expiry.
  //
  // Compare expiry times with this time, not with your clock, so that a copy stays exact however
  // late it reads the changes. In an embedded database, a write that was under way when the
  // snapshot of the first copy was taken can have an earlier time than that snapshot. If such a
  // change creates a key, copy that key again from a new snapshot, and skip its changes up to that
  // one's sequence.
  std::optional<std::chrono::system_clock::time_point> write_time() const;

 private:
  friend class internal::ChangeReader;

  std::unique_ptr<internal::ChangeReader> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
