// SPDX-License-Identifier: Apache-2.0
#include "rpc/response_account.h"

#include <algorithm>
#include <optional>

#include "limits/limit.h"
#include "rpc/read_pace.h"

namespace firn::rpc {
namespace {

// The remainder was admitted with the call, so short messages do not touch the shared counters.
constexpr std::size_t kCountedUnitBytes = 1'024;

// Whether an account may hold `held` while the rest of the node uses `others`.
bool FitsBeside(const RequestBudget& budget, std::size_t held, std::size_t others) {
  return held <= ResponseAccount::kSmallBytes
             ? held < kCountedUnitBytes || others + held <= budget.limit / 8 * 7
             : others + 2 * held <= budget.response_limit();
}

}  // namespace

bool ResponseCharge::TryGrowTo(std::size_t bytes) {
  if (bytes > bytes_ && account_->TryAdd(bytes - bytes_, bytes_)) {
    bytes_ = bytes;
  }
  return bytes <= bytes_;
}

void ResponseCharge::Change(std::size_t bytes) {
  const std::size_t before = std::exchange(bytes_, bytes);
  bytes > before ? account_->Add(bytes - before) : account_->Remove(before - bytes);
}

ResponseCharge ResponseCharge::Split(std::size_t bytes) {
  ResponseCharge part(account_);
  part.bytes_ = bytes;
  bytes_ -= bytes;
  return part;
}

bool ResponseAccount::TryHold(std::size_t held) {
  const std::size_t more = held - held % kCountedUnitBytes - counted_;  // May wrap around.
  std::size_t used = budget_.used;
  do {
    if (!FitsBeside(budget_, held, used - counted_)) {
      return false;
    }
  } while (more != 0 && !budget_.used.compare_exchange_weak(used, used + more));
  held_ = held;
  if (more != 0) {
    counted_ += more;
    budget_.responses += more;
  }
  if (has_overdraft_) {
    ReturnOverdraft();
  }
  return true;
}

bool ResponseAccount::WouldFitAlone(std::size_t bytes) const {
  const std::size_t used = budget_.used;
  return FitsBeside(budget_, bytes, used - std::min<std::size_t>(used, budget_.responses));
}

bool ResponseAccount::IsContended() {
  MutexLock lock(mutex_);
  return has_overdraft_ ? budget_.is_short() : budget_.is_full();
}

bool ResponseAccount::TakeOverdraft() {
  has_overdraft_ = has_overdraft_ || !budget_.is_overdrawn.exchange(true);
  return has_overdraft_;
}

void ResponseAccount::ReturnOverdraft() {
  checks_left_.reset();
  has_overdraft_ = false;
  budget_.is_overdrawn = false;
}

bool ResponseAccount::CheckOverrun(std::chrono::nanoseconds now) {
  constexpr int kDoublingsMax = 6;  // Enough for the slowest client that ReadPace tolerates.
  constexpr std::chrono::minutes kOverrunMemory{10};
  MutexLock lock(mutex_);
  if (!has_overdraft_ || !budget_.queue.has_waiters()) {
    return false;
  }
  if (!checks_left_) {
    if (now - budget_.overrun_at.load() >= kOverrunMemory) {
      budget_.overruns = 0;
    }
    checks_left_ = (TransferTimeOf(held_) / ReadPace::kCheckInterval) << budget_.overruns;
  }
  if (--*checks_left_ == 0) {
    budget_.overruns = std::min(budget_.overruns + 1, kDoublingsMax);
    budget_.overrun_at = now;
  }
  return *checks_left_ <= 0;
}

void ResponseAccount::Hold(std::size_t held) {
  held_ = held;
  const std::size_t counted = has_overdraft_ ? 0 : held - held % kCountedUnitBytes;
  if (const std::size_t more = counted - std::exchange(counted_, counted); more != 0) {
    budget_.used += more;  // Wraps around to subtract.
    budget_.responses += more;
  }
}

bool ResponseAccount::TryAdd(std::size_t bytes, std::size_t own) {
  bool has_freed = false;
  {
    MutexLock lock(mutex_);
    if (has_overdraft_ || !TryHold(held_ + bytes)) {
      const bool is_its_turn = has_overdraft_ || !budget_.queue.has_waiters();
      if (own != held_ || !is_its_turn || !TakeOverdraft()) {
        return false;
      }
      has_freed = counted_ > 0;
      Hold(held_ + bytes);
    }
  }
  if (has_freed) {
    budget_.queue.Dispatch();
  }
  return true;
}

void ResponseAccount::Add(std::size_t bytes) {
  MutexLock lock(mutex_);
  Hold(held_ + bytes);
}

void ResponseAccount::Remove(std::size_t bytes) {
  bool has_freed = false;
  bool enters = false;
  {
    MutexLock lock(mutex_);
    const std::size_t left = held_ - bytes;
    const std::size_t counted_before = counted_;
    has_freed = has_overdraft_ && TryHold(left);
    Hold(left);
    has_freed = has_freed || counted_ < counted_before;
    enters = left == 0 && std::exchange(enters_when_empty_, false);
  }
  if (enters) {
    budget_.queue.Enter(*this);
  }
  if (enters || has_freed) {
    budget_.queue.Dispatch();
  }
  if (enters && budget_.queue.has_waiters()) {
    NoteLimitReached(Limit::kResponseMemory);
  }
}

bool ResponseAccount::Await(std::size_t bytes, std::uint64_t& ticket,
                            std::function<void(ResponseCharge)> then) {
  CancelWait();
  has_waited_ = true;
  ticket = ticket != 0 ? ticket : budget_.queue.NewTicket();
  if (!budget_.queue.Add(*this, {.bytes = bytes, .ticket = ticket, .then = std::move(then)})) {
    return false;
  }
  {
    MutexLock lock(mutex_);
    enters_when_empty_ = true;
  }
  Remove(0);  // It may be empty already.
  return true;
}

bool ResponseAccount::GrantFreeMemory(std::size_t bytes) {
  MutexLock lock(mutex_);
  if (!TryHold(held_ + bytes)) {
    return false;
  }
  PostGrant();
  return true;
}

bool ResponseAccount::GrantOverdraft(std::size_t bytes) {
  MutexLock lock(mutex_);
  if (!TakeOverdraft()) {
    return false;
  }
  Hold(held_ + bytes);
  PostGrant();
  return true;
}

// The wait stays in the queue, where Close finds it if the loop ends first.
void ResponseAccount::PostGrant() {
  mailbox_->Post([weak = weak_from_this()] {
    if (const std::shared_ptr<ResponseAccount> self = weak.lock()) {
      self->EndWait(true);
    }
  });
}

void ResponseAccount::EndWait(bool only_if_granted) {
  if (const auto wait = budget_.queue.Remove(*this, only_if_granted)) {
    ResponseCharge charge(shared_from_this());
    charge.bytes_ = wait->is_granted ? wait->bytes : 0;
    wait->then(std::move(charge));
  }
}

// Both dispatch, because memory may have been accumulating for this wait.
void ResponseAccount::CancelWait() {
  if (const auto wait = has_waited_ ? budget_.queue.Remove(*this, false) : std::nullopt) {
    Remove(wait->is_granted ? wait->bytes : 0);
    budget_.queue.Dispatch();
  }
}

void ResponseAccount::Close() {
  is_closed_ = true;
  if (has_waited_) {
    EndWait(false);
    budget_.queue.Dispatch();
  }
}

}  // namespace firn::rpc
