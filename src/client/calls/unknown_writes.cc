// SPDX-License-Identifier: Apache-2.0
#include "client/calls/unknown_writes.h"

#include <algorithm>

namespace firn::client {
namespace {

WriteId EntryOf(WriteId id) {
  if (id.index) {
    id.index = 0;
  }
  return id;
}

}  // namespace

void UnknownWrites::Add(const WriteId& id, const std::string& endpoint) {
  if (FindOutcome(id)) {
    return;
  }
  {
    const MutexLock lock(mutex_);
    if (!unsettled_.emplace(EntryOf(id), Unsettled{endpoint}).second) {
      return;
    }
    has_unsettled_ = true;
  }
  start_fence_(id, endpoint);
}

void UnknownWrites::OnFenceEnded(const WriteId& id, const Reply<Verdict>& outcome) {
  std::vector<Callback> callbacks;
  {
    const MutexLock lock(mutex_);
    const auto write = unsettled_.find(EntryOf(id));
    if (write == unsettled_.end()) {
      return;  // Another fence was faster.
    }
    if (outcome) {
      unsettled_.erase(write);
      has_unsettled_ = !unsettled_.empty();
      outcomes_.emplace_back(EntryOf(id), *outcome);
      if (outcomes_.size() > kOutcomesMax) {
        outcomes_.pop_front();
      }
    } else {
      write->second.has_fence = false;
    }
    if (!outcome || unsettled_.empty()) {
      callbacks.swap(waiting_);
    }
  }
  for (const Callback& callback : callbacks) {
    callback(outcome ? nullptr : &outcome.error());
  }
}

void UnknownWrites::SettleAll(Callback callback) {
  std::vector<std::pair<WriteId, std::string>> idle;
  {
    const MutexLock lock(mutex_);
    for (auto& [id, write] : unsettled_) {
      if (!std::exchange(write.has_fence, true)) {
        idle.emplace_back(id, write.endpoint);
      }
    }
    if (!unsettled_.empty()) {
      waiting_.push_back(std::exchange(callback, nullptr));
    }
  }
  for (const auto& [id, endpoint] : idle) {
    start_fence_(id, endpoint);
  }
  if (callback) {
    callback(nullptr);
  }
}

std::vector<WriteId> UnknownWrites::ListUnsettled() const {
  const MutexLock lock(mutex_);
  std::vector<WriteId> ids(unsettled_.size());
  std::ranges::transform(unsettled_, ids.begin(), [](const auto& each) { return each.first; });
  return ids;
}

std::optional<std::string> UnknownWrites::FindUnsettled(const WriteId& id) const {
  const MutexLock lock(mutex_);
  const auto write = unsettled_.find(EntryOf(id));
  return write == unsettled_.end() ? std::nullopt : std::optional(write->second.endpoint);
}

std::optional<WriteOutcome> UnknownWrites::FindOutcome(const WriteId& id) const {
  const MutexLock lock(mutex_);
  const auto write = std::ranges::find(outcomes_, EntryOf(id), &std::pair<WriteId, Verdict>::first);
  return write == outcomes_.end() ? std::nullopt : std::optional(write->second.Of(id));
}

bool UnknownWrites::UsesSession(std::uint64_t session) const {
  const auto is_of_session = [session](const auto& each) { return each.first.session == session; };
  const MutexLock lock(mutex_);
  return std::ranges::any_of(unsettled_, is_of_session) ||
         std::ranges::any_of(outcomes_, is_of_session);
}

}  // namespace firn::client
