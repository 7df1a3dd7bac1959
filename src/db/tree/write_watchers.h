// SPDX-License-Identifier: Apache-2.0
//
// The streams of changes that wait for a write to their keys. A write costs nothing for the streams
// that it does not concern, and they need not read it later. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/mutex.h"

namespace firn {

class WriteWatchers {
 public:
  // Watches the writes after `seen` to the stored keys with this prefix. `wake` runs on a writer's
  // thread, and must not block. It may come early. Call this again before each wait. Returns true
  // if a write may be visible already, for which no wake-up comes.
  bool Watch(const void* watcher, std::string prefix, std::uint64_t seen,
             const std::function<void()>& wake) FIRN_EXCLUDES(mutex_);
  // Returns a sequence up to which no watched write has happened after `seen`, or 0. It ends a
  // batch, and may not be visible yet.
  std::uint64_t QuietUntil(const void* watcher, std::uint64_t seen) FIRN_EXCLUDES(mutex_);
  // The watcher's `wake` may still be running.
  void Remove(const void* watcher) FIRN_EXCLUDES(mutex_);

  // For the commit leader, before the batch is visible. Returns true if it must match each
  // operation, and then EndBatch.
  bool BeginBatch(std::uint64_t first, std::uint64_t last) FIRN_EXCLUDES(mutex_);
  void MatchKey(std::string_view key) FIRN_EXCLUDES(mutex_);
  void MatchRange(std::string_view lower, std::optional<std::string_view> upper)
      FIRN_EXCLUDES(mutex_);
  void EndBatch(std::uint64_t last) FIRN_EXCLUDES(mutex_);
  // Wakes all with the next visible batch, and keeps them listed.
  void RemindAll() FIRN_EXCLUDES(mutex_);

  // Call after batches have become visible.
  void WakeDue() FIRN_EXCLUDES(mutex_);
  // Call after any other write has become visible, and when the engine closes.
  void WakeAll() FIRN_EXCLUDES(mutex_);

 private:
  using Index = std::multimap<std::string, const void*, std::less<>>;
  using Wakes = std::unordered_map<const void*, std::function<void()>>;
  struct Watcher {
    std::function<void()> wake{};
    std::optional<Index::iterator> place{};  // Unset once a write has concerned it.
    std::uint64_t quiet_until = 0;           // Valid from then on.
    std::uint64_t unmatched_until = 0;       // These batches had begun before it was listed.
  };

  // Returns the next place.
  Index::iterator MakeDue(Index::iterator place) FIRN_REQUIRES(mutex_);
  void MakeAllDue() FIRN_REQUIRES(mutex_);
  void MatchPrefixesOf(std::string_view key) FIRN_REQUIRES(mutex_);
  Index::iterator Unlist(Index::iterator place) FIRN_REQUIRES(mutex_);

  // A writer changes the first and reads the second, and Watch does the opposite. So either the
  // writer matches its batch with the new watcher, or Watch knows that it has missed one.
  std::atomic<std::uint64_t> begun_{0};
  std::atomic<std::size_t> listed_{0};
  // Both sides exchange it, so either a writer wakes the watcher, or the watcher sees the write.
  std::atomic<bool> has_due_{false};

  Mutex mutex_;
  std::unordered_map<const void*, Watcher> watchers_ FIRN_GUARDED_BY(mutex_);
  Index index_ FIRN_GUARDED_BY(mutex_);
  std::map<std::size_t, std::size_t> prefix_sizes_ FIRN_GUARDED_BY(mutex_);  // With their counts.
  Wakes due_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t matched_ FIRN_GUARDED_BY(mutex_) =
      0;  // The end of the last batch that was matched.
};

}  // namespace firn
