// SPDX-License-Identifier: Apache-2.0
#include "db/tree/write_watchers.h"

#include <utility>

namespace firn {

void WriteWatchers::Add(const void* watcher, std::string prefix, std::uint64_t seen,
                        std::function<void()> wake) {
  const MutexLock lock(mutex_);
  ++prefix_sizes_[prefix.size()];
  const auto place = index_.emplace(std::move(prefix), watcher);
  Watcher& added = watchers_[watcher] = {.wake = std::move(wake), .place = place};
  ++listed_;
  if (begun_ > seen) {
    MakeDue(place);
    added.quiet_until = 0;
  }
}

std::uint64_t WriteWatchers::Remove(const void* watcher) {
  const MutexLock lock(mutex_);
  const auto node = watchers_.extract(watcher);
  if (node.empty()) {
    return 0;
  }
  const Watcher& removed = node.mapped();
  if (!removed.place) {
    return removed.quiet_until;
  }
  Unlist(*removed.place);
  return matched_;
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
  due_.push_back(std::move(watcher.wake));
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
  std::vector<std::function<void()>> due;
  {
    const MutexLock lock(mutex_);
    due.swap(due_);
  }
  for (const std::function<void()>& wake : due) {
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
