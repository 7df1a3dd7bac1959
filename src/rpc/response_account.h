// SPDX-License-Identifier: Apache-2.0
//
// Counts one call's responses against the request budget, from when they are built until the socket
// has taken them (docs/internals/services.md).
//
// An account may hold as much as it leaves free, so large responses cannot crowd out smaller ones.
// One account at a time has the overdraft: a single response of any size, outside the budget. A
// producer that is refused drops what it has built, and waits. It holds nothing meanwhile, so
// producers cannot deadlock.
//
// Every waiting call gets the overdraft in turn, so limiting the time of its holder bounds every
// wait. That time runs only while a call waits. It doubles after each holder that has overrun it,
// or a slow client that retries would never finish.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "net/event_loop.h"
#include "rpc/request_budget.h"

namespace firn::rpc {

// The part of an account that one buffer holds. When bytes move to another buffer, charge that one
// first, or the account would lose its overdraft in between. Not thread-safe.
class ResponseCharge {
 public:
  ResponseCharge() = default;  // Has no account, and must stay empty.
  explicit ResponseCharge(std::shared_ptr<ResponseAccount> account)
      : account_(std::move(account)) {}
  ResponseCharge(ResponseCharge&& other) noexcept
      : account_(std::move(other.account_)), bytes_(std::exchange(other.bytes_, 0)) {}
  ResponseCharge& operator=(ResponseCharge other) noexcept {
    std::swap(account_, other.account_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~ResponseCharge() { Resize(0); }

  const std::shared_ptr<ResponseAccount>& account() const { return account_; }
  std::size_t bytes() const { return bytes_; }

  // Grows to at least `bytes` if the budget admits that.
  bool TryGrowTo(std::size_t bytes);
  // For memory that exists already, so it never fails.
  void Resize(std::size_t bytes) {
    if (bytes != bytes_) {
      Change(bytes);
    }
  }
  // Moves `bytes` to a charge of their own.
  ResponseCharge Split(std::size_t bytes);

 private:
  friend class ResponseAccount;

  void Change(std::size_t bytes);

  std::shared_ptr<ResponseAccount> account_;
  std::size_t bytes_ = 0;
};

// Thread-safe, but only one producer at a time may wait.
class ResponseAccount : public std::enable_shared_from_this<ResponseAccount> {
 public:
  // This much is admitted even when large responses are not.
  static constexpr std::size_t kSmallBytes = std::size_t{16} << 10;

  // `budget` outlives all charges and waits. `mailbox` belongs to the connection's loop.
  ResponseAccount(RequestBudget& budget, std::shared_ptr<net::LoopMailbox> mailbox)
      : budget_(budget), mailbox_(std::move(mailbox)) {}
  ~ResponseAccount() { CancelWait(); }
  ResponseAccount(const ResponseAccount&) = delete;
  ResponseAccount& operator=(const ResponseAccount&) = delete;

  RequestBudget& budget() const { return budget_; }
  bool IsLoopThread() const { return mailbox_->IsLoopThread(); }

  // Waits until the account is empty and the budget admits `bytes`, and then calls `then` on the
  // loop. Replaces an earlier wait. `ticket` starts at 0, and keeps the place of a response that
  // has to wait again. Returns false, and drops `then`, if the account is closed.
  bool Await(std::size_t bytes, std::uint64_t& ticket, std::function<void(ResponseCharge)> then)
      FIRN_EXCLUDES(mutex_);
  // Drops `then`, unless it has begun to run.
  void CancelWait();
  // The client has left. Calls a waiting `then` at once, perhaps with an empty charge.
  void Close();
  bool is_closed() const { return is_closed_; }

  // Whether others need this account's memory, so that its client has to read or be evicted.
  bool IsContended() FIRN_EXCLUDES(mutex_);
  // Call at each ReadPace::kCheckInterval while output waits. Returns whether the account has kept
  // the overdraft from others for too long, and has to be evicted.
  bool CheckOverrun(std::chrono::nanoseconds now) FIRN_EXCLUDES(mutex_);
  // The client has shown that it reads large responses.
  void NoteReader() { has_reader_.store(true, std::memory_order_relaxed); }
  bool has_reader() const { return has_reader_.load(std::memory_order_relaxed); }

  // These are for the queue, which calls them under its mutex.
  bool GrantFreeMemory(std::size_t bytes) FIRN_EXCLUDES(mutex_);
  bool GrantOverdraft(std::size_t bytes) FIRN_EXCLUDES(mutex_);
  bool WouldFitAlone(std::size_t bytes) const;

 private:
  friend class ResponseCharge;

  // `own` is what the growing charge holds already.
  bool TryAdd(std::size_t bytes, std::size_t own) FIRN_EXCLUDES(mutex_);
  void Add(std::size_t bytes) FIRN_EXCLUDES(mutex_);
  void Remove(std::size_t bytes) FIRN_EXCLUDES(mutex_);

  // Holds `held` within the budget if it fits, and then returns the overdraft.
  bool TryHold(std::size_t held) FIRN_REQUIRES(mutex_);
  bool TakeOverdraft() FIRN_REQUIRES(mutex_);
  void ReturnOverdraft() FIRN_REQUIRES(mutex_);
  void Hold(std::size_t held) FIRN_REQUIRES(mutex_);
  void PostGrant() FIRN_REQUIRES(mutex_);
  void EndWait(bool only_if_granted);

  RequestBudget& budget_;
  const std::shared_ptr<net::LoopMailbox> mailbox_;
  std::atomic<bool> has_waited_{false};
  std::atomic<bool> is_closed_{false};
  std::atomic<bool> has_reader_{false};

  Mutex mutex_;
  std::size_t held_ FIRN_GUARDED_BY(mutex_) = 0;
  std::size_t counted_ FIRN_GUARDED_BY(mutex_) = 0;  // In the budget.
  bool has_overdraft_ FIRN_GUARDED_BY(mutex_) = false;
  // For the overdraft. Set once another call waits for it.
  std::optional<std::int64_t> checks_left_ FIRN_GUARDED_BY(mutex_);
  bool enters_when_empty_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::rpc
