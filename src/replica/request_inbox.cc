// SPDX-License-Identifier: Apache-2.0
#include "replica/request_inbox.h"

#include <algorithm>
#include <iterator>

namespace firn {

bool RequestInbox::Add(Request request) {
  {
    Stripe& stripe = stripes_.OfThisThread();
    MutexLock lock(stripe.mutex);
    if (stripe.is_closed) {
      return false;
    }
    if (const auto* write = std::get_if<Write>(&request)) {
      stripe.new_bytes += write->command.queued_bytes();
    }
    stripe.requests.push_back(std::move(request));
  }
  if (!DeferralScope::Defer(*this)) {
    RunDeferred();
  }
  return true;
}

void RequestInbox::RunDeferred() {
  std::uint64_t bytes = 0;
  {
    Stripe& stripe = stripes_.OfThisThread();
    MutexLock lock(stripe.mutex);
    bytes = std::exchange(stripe.new_bytes, 0);
    Publish(stripe);
  }
  on_published_(bytes);
}

void RequestInbox::Publish(Stripe& stripe) {
  if (!stripe.requests.empty() && !std::exchange(stripe.is_published, true)) {
    while (!published_.compare_exchange_weak(stripe.next, &stripe)) {
    }
  }
}

std::vector<RequestInbox::Request>& RequestInbox::Take() {
  taken_.clear();
  for (Stripe* next = published_.exchange(nullptr); next != nullptr;) {
    Stripe& stripe = *next;
    MutexLock lock(stripe.mutex);
    std::ranges::move(stripe.requests, std::back_inserter(taken_));
    stripe.requests.clear();
    stripe.is_published = false;
    next = stripe.next;
  }
  return taken_;
}

void RequestInbox::Close() {
  stripes_.ForEach([this](Stripe& stripe) {
    MutexLock lock(stripe.mutex);
    stripe.is_closed = true;
    Publish(stripe);
  });
}

}  // namespace firn
