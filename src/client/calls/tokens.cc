// SPDX-License-Identifier: Apache-2.0
#include "client/calls/tokens.h"

namespace firn::client {

Tokens::Token Tokens::current() const {
  const MutexLock lock(mutex_);
  return current_;
}

bool Tokens::Take(std::chrono::milliseconds timeout, Callback callback) {
  Token token;
  {
    const MutexLock lock(mutex_);
    waiting_.push_back(std::move(callback));
    if (waiting_.size() > 1) {
      return false;
    }
    token = current_;
  }
  token ? OnLogin(token) : log_in_(timeout, std::bind_front(&Tokens::OnLogin, this));
  return true;
}

void Tokens::Expired(const Token& token) {
  const MutexLock lock(mutex_);
  if (current_ == token) {
    current_ = nullptr;
  }
}

void Tokens::OnLogin(const Reply<Token>& token) {
  std::vector<Callback> callbacks;
  {
    const MutexLock lock(mutex_);
    current_ = token ? *token : nullptr;
    callbacks.swap(waiting_);
  }
  for (const Callback& callback : callbacks) {
    callback(token);
  }
}

}  // namespace firn::client
