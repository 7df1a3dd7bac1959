// SPDX-License-Identifier: Apache-2.0
#include "db/write/write_gate.h"

#include <algorithm>
#include <limits>

#include "db/read/expiry_margin.h"
#include "db/write/gate_proxy.h"
#include "wal/operations.h"

namespace firn {
namespace {

// Identifies this thread, or the asynchronous caller for which it acts.
const void* CurrentHolder() {
  static constinit thread_local const char this_thread = 0;
  const GateProxy* const proxy = GateProxy::OfThisThread();
  return proxy != nullptr ? proxy->holder : &this_thread;
}

bool MayWaitForHolds() {
  const GateProxy* const proxy = GateProxy::OfThisThread();
  return proxy == nullptr || (proxy->may_wait && !proxy->is_cancelled);
}

void NoteWaiting(bool is_waiting) {
  if (GateProxy* const proxy = GateProxy::OfThisThread()) {
    proxy->is_waiting = is_waiting;
  }
}

}  // namespace

// Guarded by the gate's mutex.
struct WriteGate::HoldState {
  static constexpr std::uint64_t kUnranked = std::numeric_limits<std::uint64_t>::max();

  Footprint keys;
  const void* holder = CurrentHolder();
  std::uint64_t arrival = 0;
  std::uint64_t rank = kUnranked;  // Nested holds share the rank and the deadline.
  std::chrono::nanoseconds deadline{0};
  bool is_nested = false;
  bool has_begun = false;
  bool has_ended = false;
  HoldOutcome outcome;
  ConditionVariable changed;  // Notified when this hold begins or ends.
};

WriteGate::Hold::Hold(WriteGate& gate, const Footprint& keys, std::chrono::nanoseconds limit)
    : gate_(gate), state_(std::make_shared<HoldState>()) {
  state_->keys = keys;
  MutexLock lock(gate.mutex_);
  const std::shared_ptr<HoldState> outer = gate.HoldOfThisThread();
  state_->arrival = ++gate.last_number_;
  gate.holds_.push_back(state_);
  gate.has_holds_.store(true, std::memory_order_relaxed);
  if (outer != nullptr) {
    state_->is_nested = true;
    state_->rank = outer->rank;
    state_->deadline = outer->deadline;
  } else {
    gate.AwaitTurn(*state_);
    state_->deadline = gate.scheduler_.clock().Now() + limit;
  }
  state_->has_begun = true;
  state_->changed.NotifyAll();  // Others now wait for the deadline.
}

WriteGate::Hold::~Hold() {
  if (mark_.is_inherited()) {
    return;
  }
  MutexLock lock(gate_.mutex_);
  gate_.EndHolds([this](const HoldState& hold) {
    return state_->is_nested ? &hold == state_.get() : hold.rank == state_->rank;
  });
}

HoldOutcome WriteGate::Hold::outcome() const {
  if (mark_.is_inherited()) {
    return {};
  }
  MutexLock lock(gate_.mutex_);
  HoldOutcome outcome = state_->outcome;
  outcome.has_timed_out = state_->has_ended;
  outcome.is_disturbed |= state_->has_ended && state_->is_nested;
  return outcome;
}

bool WriteGate::Stops(const CommitRequest& request) const {
  const auto is_touched = [&request](const HoldState& hold) {
    const KeySet& keys = hold.keys.reads;
    return hold.has_begun && (request.operations.empty() ? keys.Contains(request.key)
                                                         : keys.IsWrittenBy(request.operations));
  };
  MutexLock lock(mutex_);
  return request.StopsAtGate() && FindHold(is_touched) != nullptr;
}

Result<void> WriteGate::Pass(std::string_view operations,
                             const std::function<Result<void>()>& commit) {
  std::list<Writer>::iterator writer;
  {
    MutexLock lock(mutex_);
    const std::shared_ptr<HoldState> own = HoldOfThisThread();
    const std::uint64_t rank = own != nullptr ? own->rank : ++last_number_;
    writer = writers_.insert(writers_.end(), {operations, rank});
    Waiter waiter{.renewed_keys = [operations] { return KeysRenewedBy(operations); },
                  .began = scheduler_.clock().Now()};
    const bool has_waited = AwaitHolds(waiter, [&](const HoldState& hold) {
      return hold.rank < rank && hold.keys.reads.IsWrittenBy(operations);
    });
    if (has_waited && !MayWaitForHolds()) {
      GateProxy::OfThisThread()->was_stopped = true;
      writers_.erase(writer);
      changed_.NotifyAll();
      return Error{ErrorCode::kUnavailable, "a transaction holds a key of this write"};
    }
    for (const auto& hold : holds_) {
      hold->outcome.is_disturbed |=
          hold->rank > rank && hold->has_begun && hold->keys.reads.IsWrittenBy(operations);
    }
    if (own != nullptr) {
      own->outcome.is_disturbed |= has_waited;
    }
  }
  Result<void> committed = commit();
  MutexLock lock(mutex_);
  for (const auto& hold : holds_) {
    if (committed && hold->rank == writer->rank && hold->keys.reads.IsWrittenBy(operations)) {
      hold->outcome.own_writes.AddWrites(operations);
    }
  }
  writers_.erase(writer);
  changed_.NotifyAll();  // Only holds whose turn has come wait for writers.
  return committed;
}

void WriteGate::ForceOpen() {
  MutexLock lock(mutex_);
  EndHolds(&HoldState::has_begun);
}

std::shared_ptr<WriteGate::HoldState> WriteGate::FindHold(const HoldPredicate& matches) const {
  const auto found = std::ranges::find_if(holds_, [&](const auto& hold) { return matches(*hold); });
  return found == holds_.end() ? nullptr : *found;
}

std::shared_ptr<WriteGate::HoldState> WriteGate::HoldOfThisThread() const {
  return FindHold(
      [](const HoldState& hold) { return hold.has_begun && hold.holder == CurrentHolder(); });
}

void WriteGate::AwaitTurn(HoldState& hold) {
  const auto renewed_keys = [&keys = hold.keys.renewed] {
    return std::vector(keys.begin(), keys.end());
  };
  Waiter waiter{.renewed_keys = renewed_keys, .began = scheduler_.clock().Now()};
  AwaitHolds(waiter, [&hold](const HoldState& other) {
    return (other.arrival < hold.arrival || other.is_nested) && other.keys.ConflictsWith(hold.keys);
  });
  hold.rank = ++last_number_;
  Await(waiter, changed_, [&]() FIRN_REQUIRES(mutex_) {
    return std::ranges::none_of(writers_, [&hold](const Writer& writer) {
      return writer.rank < hold.rank && hold.keys.reads.IsWrittenBy(writer.operations);
    });
  });
}

// Waits for the last blocking hold first, so that each hold in a queue wakes only its successor.
// No timeout is missed: a hold that has not begun watches the deadlines of those before it.
bool WriteGate::AwaitHolds(Waiter& waiter, const HoldPredicate& blocks) {
  const auto find_last = [&]() FIRN_REQUIRES(mutex_) {
    const auto found = std::ranges::find_if(holds_.rbegin(), holds_.rend(),
                                            [&](const auto& hold) { return blocks(*hold); });
    return waiter.has_stopped || found == holds_.rend() ? nullptr : *found;
  };
  bool has_waited = false;
  while (const std::shared_ptr<HoldState> hold = find_last()) {
    has_waited = true;
    NoteWaiting(true);
    Await(waiter, hold->changed, [&hold] { return hold->has_begun; });
    if (!Await(waiter, hold->changed, [&hold] { return hold->has_ended; }, hold->deadline)) {
      EndHolds([&hold](const HoldState& other) { return other.rank == hold->rank; });
    }
  }
  NoteWaiting(false);
  return has_waited;
}

bool WriteGate::Await(Waiter& waiter, ConditionVariable& changed, const std::function<bool()>& done,
                      std::chrono::nanoseconds deadline) {
  while (!waiter.has_stopped && !done()) {
    const std::chrono::nanoseconds now = scheduler_.clock().Now();
    const std::chrono::nanoseconds until = std::min({deadline, waiter.next_check, waiter.stops_at});
    if (now >= waiter.stops_at || !MayWaitForHolds()) {
      waiter.has_stopped = true;
    } else if (now >= waiter.next_check) {
      CheckExpiry(waiter);
    } else if (!scheduler_.WaitFor(mutex_, changed, until - now, done) && until == deadline) {
      return false;
    }
  }
  return true;
}

void WriteGate::CheckExpiry(Waiter& waiter) {
  mutex_.Unlock();
  const std::chrono::nanoseconds now = scheduler_.clock().Now();
  waiter.stops_at = EndOfWait(waiter.began, now + shortest_life_of_(waiter.renewed_keys()));
  mutex_.Lock();
  waiter.next_check = scheduler_.clock().Now() + kExpiryCheckInterval;
}

void WriteGate::EndHolds(const HoldPredicate& matches) {
  for (const auto& hold : holds_) {
    hold->has_ended = matches(*hold);
    if (hold->has_ended) {
      hold->changed.NotifyAll();
    }
  }
  std::erase_if(holds_, [](const auto& hold) { return hold->has_ended; });
  has_holds_.store(!holds_.empty(), std::memory_order_relaxed);
}

}  // namespace firn
