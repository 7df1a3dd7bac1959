// SPDX-License-Identifier: Apache-2.0
#include "db/tree/write_watchers.h"

#include <utility>

namespace firn {

bool WriteWatchers::Watch(const void* watcher, std::string prefix, std::uint64_t seen,
                          const std::function<void()>& wake) {
  const MutexLock lock(mutex_);
  Watcher& own = watchers_[watcher];
  const bool is_new = !own.place;
  if (is_new) {
    ++prefix_sizes_[prefix.size()];
    own = {.wake = wake, .place = index_.emplace(std::move(prefix), watcher)};
    ++listed_;
    own.unmatched_until = begun_;
  }
  if (seen < own.unmatched_until) {
    due_[watcher] = wake;
    has_due_.exchange(true);
  }
  return is_new || seen < own.unmatched_until;
}

std::uint64_t WriteWatchers::QuietUntil(const void* watcher, std::uint64_t seen) {
  const MutexLock lock(mutex_);
  const auto found = watchers_.find(watcher);
  if (found == watchers_.end() || seen < found->second.unmatched_until) {
    return 0;
  }
  return found->second.place ? matched_ : found->second.quiet_until;
}

void WriteWatchers::Remove(const void* watcher) {
  const MutexLock lock(mutex_);
  due_.erase(watcher);
  if (const auto node = watchers_.extract(watcher); !node.empty()) {
    if (const std::optional<Index::iterator>& place = node.mapped().place) {
      Unlist(*place);
    }
  }
}

// A gap means that sequences were used in another way, which no watcher may skip.
bool WriteWatchers::BeginBatch(std::uint64_t first, std::uint64_t last) {
  const bool follows_gap = begun_.exchange(last) + 1 != first;
  if (listed_ == 0) {
    return false;
  }
  if (follows_gap) {
    const MutexLock lock(mutex_);
    MakeAllDue();
  }
  return true;
}

void WriteWatchers::MatchKey(std::string_view key) {
  const MutexLock lock(mutex_);
  MatchPrefixesOf(key);
}

void WriteWatchers::MatchRange(std::string_view lower, std::optional<std::string_view> upper) {
  const MutexLock lock(mutex_);
  MatchPrefixesOf(lower);
  for (auto place = index_.lower_bound(lower);
       place != index_.end() && (!upper || place->first < *upper);) {
    place = MakeDue(place);
  }
}

void WriteWatchers::EndBatch(std::uint64_t last) {
  const MutexLock lock(mutex_);
  matched_ = last;
}

void WriteWatchers::RemindAll() {
  const MutexLock lock(mutex_);
  for (const auto& [prefix, watcher] : index_) {
    due_[watcher] = watchers_.at(watcher).wake;
  }
  has_due_.exchange(true);
}

// MakeDue may remove the current size.
void WriteWatchers::MatchPrefixesOf(std::string_view key) {
  for (auto size = prefix_sizes_.begin();
       size != prefix_sizes_.end() && size->first <= key.size();) {
    const std::string_view prefix = key.substr(0, (size++)->first);
    for (auto place = index_.lower_bound(prefix);
         place != index_.end() && place->first == prefix;) {
      place = MakeDue(place);
    }
  }
}

WriteWatchers::Index::iterator WriteWatchers::MakeDue(Index::iterator place) {
  Watcher& watcher = watchers_.at(place->second);
  watcher.place.reset();
  watcher.quiet_until = matched_;
  due_[place->second] = std::move(watcher.wake);
  has_due_.exchange(true);
  return Unlist(place);
}

void WriteWatchers::MakeAllDue() {
  while (!index_.empty()) {
    MakeDue(index_.begin());
  }
}

WriteWatchers::Index::iterator WriteWatchers::Unlist(Index::iterator place) {
  if (const auto size = prefix_sizes_.find(place->first.size()); --size->second == 0) {
    prefix_sizes_.erase(size);
  }
  --listed_;
  return index_.erase(place);
}

void WriteWatchers::WakeDue() {
  if (!has_due_.exchange(false)) {
    return;
  }
  Wakes due;
  {
    const MutexLock lock(mutex_);
    due.swap(due_);
  }
  for (const auto& [watcher, wake] : due) {
    wake();
  }
}

void WriteWatchers::WakeAll() {
  {
    const MutexLock lock(mutex_);
    MakeAllDue();
  }
  WakeDue();
}

}  // namespace firn
