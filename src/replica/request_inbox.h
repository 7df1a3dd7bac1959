// SPDX-License-Identifier: Apache-2.0
//
// Clients' commands and reads on their way to the driver. Each thread has its own queue, which it
// publishes at the end of its DeferralScope. So event loops share no lock for a request, and a turn
// on another thread rarely splits the batch that a loop is gathering. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/mutex.h"
#include "base/striped.h"
#include "env/deferral_scope.h"
#include "replica/types/requests.h"

namespace firn {

class RequestInbox final : public DeferredWork, public std::enable_shared_from_this<RequestInbox> {
 public:
  struct Read {
    ReadCallback reply;
    std::optional<std::uint64_t> age_ms_max;  // Of a stale read.
  };
  struct Write {
    Command command;
    bool may_forward;
    CommandWaiter* waiter;
  };
  using Request = std::variant<Read, Write>;

  // `on_published` gets the size of the new commands. A scope may call it even after Close.
  explicit RequestInbox(std::function<void(std::uint64_t bytes)> on_published)
      : on_published_(std::move(on_published)) {}

  // Returns false after Close.
  bool Add(Request request);
  // Returns the published requests, which stay valid until the next call. One thread at a time.
  std::vector<Request>& Take();
  // The next Take returns all remaining requests.
  void Close();

  void RunDeferred() override;

 private:
  struct Stripe {
    Mutex mutex;
    std::vector<Request> requests FIRN_GUARDED_BY(mutex);
    std::uint64_t new_bytes FIRN_GUARDED_BY(mutex) = 0;
    bool is_published FIRN_GUARDED_BY(mutex) = false;
    bool is_closed FIRN_GUARDED_BY(mutex) = false;
    Stripe* next FIRN_GUARDED_BY(mutex) = nullptr;  // In published_.
  };

  void Publish(Stripe& stripe) FIRN_REQUIRES(stripe.mutex);

  const std::function<void(std::uint64_t)> on_published_;
  Striped<Stripe> stripes_;
  std::atomic<Stripe*> published_{nullptr};  // A stack.
  std::vector<Request> taken_;
};

}  // namespace firn
