// SPDX-License-Identifier: Apache-2.0
//
// Samples a node's requests and responses while somebody runs `firn top`. Otherwise a request costs
// one load, and the sampler holds no memory.
//
// This is priority sampling (Duffield, Lund and Thorup 2007): an event's chance grows with its
// bytes and its duration, so one large scan among many small reads is not missed. Each second keeps
// a bounded number of events, and all of them if there are few. Only those take the lock.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"

namespace firn::server {

struct LoadAmount {
  double requests = 0;  // 0 for a response of a stream.
  double bytes_in = 0;
  double bytes_out = 0;
  double seconds = 0;  // From the request to its response.
};

struct LoadSource {
  std::string_view method;  // Must outlive the sampler.
  std::string client{};
  std::string user{};
  std::string key{};
  std::string keyspace{};
};

struct LoadEvent {
  LoadSource source;
  LoadAmount amount;
};

class LoadSampler {
 public:
  static constexpr std::size_t kEventsPerWindow = 4'096;
  static constexpr std::size_t kWindows = 5;
  static constexpr std::size_t kNameBytesMax = 256;  // Longer keys and names are truncated.

  explicit LoadSampler(const Clock& clock) : clock_(clock) {}

  bool is_active() const { return threshold_.load(std::memory_order_relaxed) > 0; }

  // Calls `describe`, which returns a LoadSource, only if the event is sampled.
  template <typename Describe>
  void Note(const LoadAmount& amount, const Describe& describe) {
    if (const std::optional<double> priority = Draw(amount)) {
      Keep({describe(), amount}, *priority);
    }
  }

  struct Report {
    std::chrono::nanoseconds until{0};     // The next call's `since`.
    std::chrono::nanoseconds duration{0};  // The time before `until` that the events cover.
    std::vector<LoadEvent> events{};       // Scaled, so that their sums estimate those of all.
  };
  // Returns the events after `since` that it still has. Starts the sampler, or keeps it running.
  Report Read(std::chrono::nanoseconds since) FIRN_EXCLUDES(mutex_);
  // Call once a second. Starts a new window, or stops if no window has seen a Read.
  void Tick() FIRN_EXCLUDES(mutex_);

 private:
  struct Kept {
    LoadEvent event;
    double priority;
    std::chrono::nanoseconds time;
  };
  struct Window {
    std::chrono::nanoseconds start;
    double threshold = 1;  // It has exactly the events with at least this priority.
    std::vector<Kept> kept{};
  };

  // Returns the event's priority, unless that is below the threshold.
  std::optional<double> Draw(const LoadAmount& amount) const;
  void Keep(LoadEvent event, double priority) FIRN_EXCLUDES(mutex_);

  const Clock& clock_;
  alignas(64) std::atomic<double> threshold_{0};  // The last window's, or 0 if there is none.
  alignas(64) Mutex mutex_;
  std::deque<Window> windows_ FIRN_GUARDED_BY(mutex_);
  std::size_t ticks_since_read_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn::server
