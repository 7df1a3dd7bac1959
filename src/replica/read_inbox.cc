// SPDX-License-Identifier: Apache-2.0
#include "replica/read_inbox.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace firn {

bool ReadInbox::Add(Read read) {
  Stripe& stripe = stripes_.OfThisThread();
  MutexLock lock(stripe.mutex);
  if (stripe.is_closed) {
    return false;
  }
  if (stripe.reads.empty()) {
    while (!filled_.compare_exchange_weak(stripe.next, &stripe)) {
    }
  }
  stripe.reads.push_back(std::move(read));
  return true;
}

std::vector<ReadInbox::Read>& ReadInbox::Take() {
  taken_.clear();
  for (Stripe* next = filled_.exchange(nullptr); next != nullptr;) {
    Stripe& stripe = *next;
    MutexLock lock(stripe.mutex);
    std::ranges::move(stripe.reads, std::back_inserter(taken_));
    stripe.reads.clear();
    next = stripe.next;
  }
  return taken_;
}

void ReadInbox::Close() {
  stripes_.ForEach([](Stripe& stripe) {
    MutexLock lock(stripe.mutex);
    stripe.is_closed = true;
  });
}

}  // namespace firn
