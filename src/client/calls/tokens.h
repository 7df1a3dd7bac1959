// SPDX-License-Identifier: Apache-2.0
//
// The auth token of a client that logs in. Calls that need a new token share one login.
//
// Thread-safe. Callbacks run outside the lock.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "client/calls/failure.h"

namespace firn::client {

class Tokens {
 public:
  // Each login has its own pointer. The text is empty if the cluster has no users.
  using Token = std::shared_ptr<const std::string>;
  using Callback = std::function<void(const Reply<Token>&)>;
  // Starts a login, which must end within the timeout.
  using LogIn = std::function<void(std::chrono::milliseconds timeout, Callback done)>;

  explicit Tokens(LogIn log_in) : log_in_(std::move(log_in)) {}

  bool can_log_in() const { return log_in_ != nullptr; }
  Token current() const FIRN_EXCLUDES(mutex_);  // Null if a login is needed.
  // Passes the current token, after a login if there is none.
  // Returns false if it joins an earlier login, which has its own timeout.
  bool Take(std::chrono::milliseconds timeout, Callback callback) FIRN_EXCLUDES(mutex_);
  // Records that a node has refused this token.
  void Expired(const Token& token) FIRN_EXCLUDES(mutex_);

 private:
  void OnLogin(const Reply<Token>& token) FIRN_EXCLUDES(mutex_);

  const LogIn log_in_;
  mutable Mutex mutex_;
  Token current_ FIRN_GUARDED_BY(mutex_);
  std::vector<Callback> waiting_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
