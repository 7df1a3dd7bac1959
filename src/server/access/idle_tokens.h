// SPDX-License-Identifier: Apache-2.0
//
// Lets a simple token expire some time after its last use, as in etcd.
//
// The issuer signs a first deadline into the token, and every member honors it. Each use moves the
// deadline on the member that sees it. That is kept only in memory, so a use costs no write, and a
// member that has restarted or has not seen the uses falls back to the signed deadline. A client
// then logs in again. Times count from the Unix epoch. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <unordered_map>

#include "base/mutex.h"

namespace firn::server {

class TokenDeadline {
 public:
  explicit TokenDeadline(std::chrono::seconds first) : time_(first) {}

  std::chrono::seconds time() const { return time_.load(std::memory_order_relaxed); }
  // Records a use, unless the token has expired. Returns whether the token is valid.
  bool Use(std::chrono::milliseconds now, std::chrono::milliseconds ttl);

 private:
  std::atomic<std::chrono::seconds> time_;
};

// Returns the deadline of a token that is issued or used at `now`.
std::chrono::seconds DeadlineAfter(std::chrono::milliseconds now, std::chrono::milliseconds ttl);

// Outlasts the caches of verified tokens, which each change of users or members clears.
class IdleTokens {
 public:
  static constexpr std::size_t kTokensMax = 10'000;

  // The token must be verified. If there are too many, forgets the one that expires first.
  std::shared_ptr<TokenDeadline> DeadlineOf(const std::string& token, std::chrono::seconds first)
      FIRN_EXCLUDES(mutex_);

 private:
  Mutex mutex_;
  std::unordered_map<std::string, std::shared_ptr<TokenDeadline>> deadlines_
      FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
