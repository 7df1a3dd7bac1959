// SPDX-License-Identifier: Apache-2.0
//
// While a LocalReadScope lives, its thread reads tables only from memory and the local disk. A read
// that would wait for the archive's store fails instead, and leaves no trace.
#pragma once

#include <functional>
#include <utility>

#include "firn/result.h"

namespace firn {

class LocalReadScope {
 public:
  LocalReadScope() : outer_(std::exchange(Innermost(), this)) {}
  // Has no effect for as long as `is_lifted` returns true.
  explicit LocalReadScope(std::function<bool()> is_lifted) : LocalReadScope() {
    is_lifted_ = std::move(is_lifted);
  }
  ~LocalReadScope() { Innermost() = outer_; }
  LocalReadScope(const LocalReadScope&) = delete;
  LocalReadScope& operator=(const LocalReadScope&) = delete;

  // Whether a read has failed because it needed the store.
  bool has_given_up() const { return has_given_up_; }

  static bool is_active() {
    const LocalReadScope* const scope = Innermost();
    return scope != nullptr && !(scope->is_lifted_ && scope->is_lifted_());
  }
  // A TableTier calls this before it waits for the store.
  static Result<void> MayAskStore() {
    if (!is_active()) {
      return {};
    }
    Innermost()->has_given_up_ = true;
    return Error{ErrorCode::kUnavailable, "the read needs the archive, and must not wait for it"};
  }

 private:
  static LocalReadScope*& Innermost() {
    static constinit thread_local LocalReadScope* scope = nullptr;
    return scope;
  }

  LocalReadScope* const outer_;
  std::function<bool()> is_lifted_;
  mutable bool has_given_up_ = false;
};

}  // namespace firn
