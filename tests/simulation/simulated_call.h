// SPDX-License-Identifier: Apache-2.0
// A read or a commit in flight. Its request and its outcome each take a random time.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/check.h"
#include "db/remote/connection.h"
#include "simulation/simulated_link.h"

namespace firn::simulation {

template <typename T>
class SimulatedCall : public remote::Pending<T>, public LinkUser {
 public:
  using Callback = typename remote::Pending<T>::Callback;

  SimulatedCall(SimulatedLink& shared, Callback callback)
      : LinkUser(shared), callback_(std::move(callback)), due_(shared.DrawArrival()) {}

  void Step() final {
    if (!outcome_ && link().now() >= due_) {
      Serve();
    }
    if (outcome_ && callback_ && link().now() >= due_) {
      std::exchange(callback_, nullptr)(*this);
    }
  }

  void Send() final {}
  void Cancel() final { FIRN_CHECK(false, "no simulated client cancels a call"); }
  void Postpone(std::function<void()> rest) final { rest(); }
  Result<T> Take() final { return std::move(outcome_).value(); }
  Result<T> Await() final {
    FIRN_CHECK(false, "a simulated client must not block");
    return Take();
  }

 protected:
  void End(Result<T> outcome) {
    outcome_ = std::move(outcome);
    due_ = link().DrawArrival();
  }

 private:
  // Runs in each step from the arrival of the request until it has called End.
  virtual void Serve() = 0;

  Callback callback_;
  std::uint64_t due_;
  std::optional<Result<T>> outcome_;
};

}  // namespace firn::simulation
