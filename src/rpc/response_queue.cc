// SPDX-License-Identifier: Apache-2.0
#include "rpc/response_queue.h"

#include <iterator>
#include <utility>

#include "rpc/response_account.h"

namespace firn::rpc {

bool ResponseQueue::Add(ResponseAccount& account, const Wait& wait) {
  MutexLock lock(mutex_);
  return !account.is_closed() && waits_.emplace(&account, wait).second;
}

void ResponseQueue::Enter(ResponseAccount& account) {
  MutexLock lock(mutex_);
  const auto found = waits_.find(&account);
  if (found == waits_.end() || found->second.is_granted) {
    return;
  }
  everybody_.emplace(found->second.ticket, &account);
  if (account.has_reader()) {
    readers_.emplace(found->second.ticket, &account);
  }
  has_waiters_ = true;
}

std::optional<ResponseQueue::Wait> ResponseQueue::Remove(ResponseAccount& account,
                                                         bool only_if_granted) {
  MutexLock lock(mutex_);
  const auto found = waits_.find(&account);
  if (found == waits_.end() || (only_if_granted && !found->second.is_granted)) {
    return std::nullopt;
  }
  LeaveLines(found->second);
  return std::move(waits_.extract(found).mapped());
}

void ResponseQueue::LeaveLines(const Wait& wait) {
  everybody_.erase(wait.ticket);
  readers_.erase(wait.ticket);
  has_waiters_ = !everybody_.empty();
}

// Afterwards either nobody waits or the overdraft is taken, and its return dispatches again.
void ResponseQueue::Dispatch() {
  if (!has_waiters_) {
    return;
  }
  MutexLock lock(mutex_);
  bool has_stopped = false;
  do {  // The overdraft may serve the wait that has held up the others.
    has_stopped = !GrantNewestFirst(readers_) || !GrantNewestFirst(everybody_);
  } while (GrantOverdraft() && has_stopped);
  is_blocked_ = has_stopped;
}

bool ResponseQueue::GrantOverdraft() {
  if (everybody_.empty()) {
    return false;
  }
  ResponseAccount* account =
      is_turn_of_oldest_ ? everybody_.begin()->second : everybody_.rbegin()->second;
  Wait& wait = waits_.at(account);
  if (!account->GrantOverdraft(wait.bytes)) {
    return false;
  }
  wait.is_granted = true;
  LeaveLines(wait);
  is_turn_of_oldest_ = !is_turn_of_oldest_;
  return true;
}

// Returns false at the first wait for which memory has to accumulate, or smaller ones would always
// take it first. Skips those that only the overdraft can serve.
bool ResponseQueue::GrantNewestFirst(Line& line) {
  for (auto behind = line.end(); behind != line.begin();) {
    ResponseAccount* account = std::prev(behind)->second;
    Wait& wait = waits_.at(account);
    if (account->GrantFreeMemory(wait.bytes)) {
      wait.is_granted = true;
      LeaveLines(wait);
    } else if (account->WouldFitAlone(wait.bytes)) {
      return false;
    } else {
      --behind;
    }
  }
  return true;
}

}  // namespace firn::rpc
