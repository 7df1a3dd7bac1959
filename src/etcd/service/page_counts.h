// SPDX-License-Identifier: Apache-2.0
//
// How many keys were left behind a page of a range. An answer tells the number of all keys in the
// range, so that whoever reads page after page, as Kubernetes does, would have what is left counted
// again each time. Thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "base/mutex.h"

namespace firn::server {

class PageCounts {
 public:
  struct Rest {
    std::uint64_t sequence = 0;  // Of the state that is read.
    std::string from;            // What comes after the page,
    std::string end;             // up to the end of the range.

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
