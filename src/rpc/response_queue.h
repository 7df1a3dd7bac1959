// SPDX-License-Identifier: Apache-2.0
//
// The response accounts that wait for memory, and the order in which they get it. Only
// ResponseAccount changes it. Thread-safe.
//
// A client that has stopped reading looks like any other until it gets its response, and then holds
// that until it is evicted. In order of arrival, everybody would wait behind all such clients. So
// free memory goes first to known readers, and to newer calls before older ones. The overdraft
// alternates between the oldest and the newest call, so that none waits forever.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "base/mutex.h"

namespace firn::rpc {

class ResponseAccount;
class ResponseCharge;

class ResponseQueue {
 public:
  struct Wait {
    std::size_t bytes = 0;
    std::uint64_t ticket = 0;
    std::function<void(ResponseCharge)> then;
    bool is_granted = false;  // The account holds `bytes` for `then`.
  };

  bool has_waiters() const { return has_waiters_; }
  // Whether a wait needs memory that other responses hold, and not just the overdraft.
  bool is_blocked() const { return has_waiters_ && is_blocked_; }
  std::uint64_t NewTicket() { return ++last_ticket_; }

  // Returns false if the account is closed. The wait gets its turn only after Enter.
  bool Add(ResponseAccount& account, const Wait& wait) FIRN_EXCLUDES(mutex_);
  void Enter(ResponseAccount& account) FIRN_EXCLUDES(mutex_);
  std::optional<Wait> Remove(ResponseAccount& account, bool only_if_granted) FIRN_EXCLUDES(mutex_);
  // Grants what has become free.
  void Dispatch() FIRN_EXCLUDES(mutex_);

 private:
  using Line = std::map<std::uint64_t, ResponseAccount*>;  // By ticket.

  bool GrantOverdraft() FIRN_REQUIRES(mutex_);
  bool GrantNewestFirst(Line& line) FIRN_REQUIRES(mutex_);
  void LeaveLines(const Wait& wait) FIRN_REQUIRES(mutex_);

  std::atomic<bool> has_waiters_{false};
  std::atomic<bool> is_blocked_{false};
  std::atomic<std::uint64_t> last_ticket_{0};
  Mutex mutex_;
  std::map<ResponseAccount*, Wait> waits_ FIRN_GUARDED_BY(mutex_);
  Line everybody_ FIRN_GUARDED_BY(mutex_);
  Line readers_ FIRN_GUARDED_BY(mutex_);
  bool is_turn_of_oldest_ FIRN_GUARDED_BY(mutex_) = true;
};

}  // namespace firn::rpc
