// SPDX-License-Identifier: Apache-2.0
#include "db/write/commit_queue.h"

#include <algorithm>
#include <thread>

namespace firn {
namespace {

// A group takes about as long as this many pauses; sleeping and waking costs several times that.
constexpr int kSpins = 200;

void PauseBriefly() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  __asm__ volatile("isb");  // On most cores, yield takes no time.
#endif
}

}  // namespace

void CommitQueue::Push(CommitRequest& own) {
  own.next = waiting_.load(std::memory_order_relaxed);
  while (!waiting_.compare_exchange_weak(own.next, &own, std::memory_order_seq_cst)) {
  }
}

void CommitQueue::TakeInOrder(CommitRequest* newest) {
  for (CommitRequest* request = newest; request != nullptr; request = request->next) {
    group_.push_back(request);
  }
  std::reverse(group_.begin(), group_.end());
}

CommitQueue::Group CommitQueue::AwaitTurn(CommitRequest& own) {
  do {
    own.rounds = 0;
    if (TryLead() && TakeGroup(own)) {
      return group_;
    }
  } while (!AwaitDone(own));
  return {};
}

void CommitQueue::Wake(CommitRequest& request, CommitRequest::State state) {
  if (request.state.exchange(state, std::memory_order_acq_rel) == CommitRequest::kAsleep) {
    request.state.notify_one();
  }
}

bool CommitQueue::PassOn() {
  CommitRequest* oldest = waiting_.load(std::memory_order_seq_cst);
  if (oldest == nullptr) {
    return false;
  }
  // Requests stay where they are while we lead: only a leader completes one.
  while (oldest->next != nullptr) {
    oldest = oldest->next;
  }
  Wake(*oldest, CommitRequest::kMayLead);
  leading_.store(0, std::memory_order_seq_cst);
  return true;
}

bool CommitQueue::AwaitDone(CommitRequest& own) {
  for (int i = 0; i < kSpins; ++i) {
    const std::uint32_t state = own.state.load(std::memory_order_acquire);
    if (state == CommitRequest::kDone) {
      return true;
    }
    if (leading_.load(std::memory_order_relaxed) == 0) {
      return false;
    }
    PauseBriefly();
  }
  std::uint32_t state = CommitRequest::kWaiting;
  if (own.state.compare_exchange_strong(state, CommitRequest::kAsleep, std::memory_order_seq_cst)) {
    own.state.wait(CommitRequest::kAsleep, std::memory_order_acquire);
    state = own.state.load(std::memory_order_acquire);
  }
  if (state == CommitRequest::kMayLead) {
    std::this_thread::yield();  // The old leader is about to step down, so do not sleep.
  }
  return state == CommitRequest::kDone;
}

}  // namespace firn
