// SPDX-License-Identifier: Apache-2.0
//
// Caches how many keys remain after a page. Every response reports the total for its range, and a
// long list outlasts the log of KeyCounts, so it would otherwise scan for each page. Thread-safe.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"

namespace firn::server {

class PageCounts {
 public:
  struct Rest {
    std::uint64_t sequence = 0;  // The sequence being read.
    std::string from;            // Start of the next page.
    std::string end;             // End of the range.

    friend auto operator<=>(const Rest&, const Rest&) = default;
  };

  void Remember(Rest rest, std::int64_t count) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto [known, is_new] = counts_.emplace(std::move(rest), count);
    if (is_new) {
      order_.push_back(known);
    }
    if (order_.size() > kKnownMax) {
      counts_.erase(order_.front());
      order_.pop_front();
    }
  }
  std::optional<std::int64_t> Find(const Rest& rest) const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto known = counts_.find(rest);
    return known == counts_.end() ? std::nullopt : std::optional(known->second);
  }

 private:
  using Counts = std::map<Rest, std::int64_t>;
  static constexpr std::size_t kKnownMax = 1'024;

  mutable Mutex mutex_;
  Counts counts_ FIRN_GUARDED_BY(mutex_);
  std::deque<Counts::iterator> order_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
