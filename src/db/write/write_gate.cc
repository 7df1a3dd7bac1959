// SPDX-License-Identifier: Apache-2.0
#include "db/write/write_gate.h"

namespace firn {

WriteGate::Hold::Hold(WriteGate& gate, std::chrono::nanoseconds limit) : gate_(gate) {
  MutexLock lock(gate.mutex_);
  if (gate.IsHeldByThisThread()) {
    return;
  }
  turn_ = ++gate.last_turn_;
  do {
    gate.AwaitOpen();
    gate.scheduler_.Wait(gate.mutex_, gate.changed_, [&]() FIRN_REQUIRES(gate.mutex_) {
      return gate.is_closed() || (gate.turn_ == turn_ && gate.passing_writers_ == 0);
    });
  } while (gate.is_closed());
  gate.holder_ = std::this_thread::get_id();
  gate.deadline_ = gate.scheduler_.clock().Now() + limit;
  gate.is_closed_.store(true, std::memory_order_relaxed);
  gate.changed_.NotifyAll();  // Later holders now wait for this deadline.
}

WriteGate::Hold::~Hold() {
  if (mark_.is_inherited()) {
    return;
  }
  MutexLock lock(gate_.mutex_);
  if (gate_.turn_ == turn_) {
    gate_.EndTurn();
  }
}

bool WriteGate::Hold::has_timed_out() const {
  if (mark_.is_inherited() || turn_ == 0) {
    return false;
  }
  MutexLock lock(gate_.mutex_);
  return gate_.turn_ != turn_;
}

void WriteGate::Pass(const std::function<void()>& commit) {
  {
    MutexLock lock(mutex_);
    ++passing_writers_;
    if (!IsHeldByThisThread()) {
      AwaitOpen();
    }
  }
  commit();
  MutexLock lock(mutex_);
  if (--passing_writers_ == 0 && !is_closed()) {
    changed_.NotifyAll();
  }
}

void WriteGate::ForceOpen() {
  MutexLock lock(mutex_);
  if (is_closed()) {
    EndTurn();
  }
}

bool WriteGate::IsHeldByThisThread() const {
  return is_closed() && holder_ == std::this_thread::get_id();
}

void WriteGate::AwaitOpen() {
  while (is_closed()) {
    const std::uint64_t turn = turn_;
    const auto has_ended = [this, turn]() FIRN_REQUIRES(mutex_) { return turn_ != turn; };
    if (!scheduler_.WaitFor(mutex_, changed_, deadline_ - scheduler_.clock().Now(), has_ended)) {
      EndTurn();
    }
  }
}

void WriteGate::EndTurn() {
  ++turn_;
  is_closed_.store(false, std::memory_order_relaxed);
  changed_.NotifyAll();
}

}  // namespace firn
