// SPDX-License-Identifier: Apache-2.0
#include "db/write/commit_queue.h"

#include <algorithm>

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

bool CommitQueue::PassOn() {
  if (waiting_.load(std::memory_order_seq_cst) == nullptr) {
    return false;
  }
  leading_.store(0, std::memory_order_seq_cst);
  progress_.NotifyAll();
  return true;
}

bool CommitQueue::AwaitDone(CommitRequest& own) {
  const auto is_done = [&own] { return own.is_done.load(std::memory_order_acquire); };
  const auto must_wait = [&] { return !is_done() && leading_.load() != 0; };
  for (int i = 0; i < kSpins && must_wait(); ++i) {
    PauseBriefly();
  }
  for (std::uint32_t seen = progress_.Read(); must_wait(); seen = progress_.Read()) {
    progress_.Wait(seen);
  }
  return is_done();
}

}  // namespace firn
