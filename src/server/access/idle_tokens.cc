// SPDX-License-Identifier: Apache-2.0
#include "server/access/idle_tokens.h"

#include <algorithm>

namespace firn::server {

std::chrono::seconds DeadlineAfter(std::chrono::milliseconds now, std::chrono::milliseconds ttl) {
  constexpr std::chrono::milliseconds kCentury = std::chrono::years(100);  // Avoids overflow.
  return std::chrono::ceil<std::chrono::seconds>(now + std::min(ttl, kCentury));
}

// Stores about once a second, so threads that share a token rarely contend.
bool TokenDeadline::Use(std::chrono::milliseconds now, std::chrono::milliseconds ttl) {
  const std::chrono::seconds deadline = time();
  if (std::chrono::floor<std::chrono::seconds>(now) >= deadline) {
    return false;
  }
  if (const std::chrono::seconds next = DeadlineAfter(now, ttl); next > deadline) {
    time_.store(next, std::memory_order_relaxed);
  }
  return true;
}

std::shared_ptr<TokenDeadline> IdleTokens::DeadlineOf(const std::string& token,
                                                      std::chrono::seconds first) {
  const MutexLock lock(mutex_);
  std::shared_ptr<TokenDeadline> deadline =
      deadlines_.emplace(token, std::make_shared<TokenDeadline>(first)).first->second;
  if (deadlines_.size() > kTokensMax) {
    const auto time_of = [](const auto& entry) { return entry.second->time(); };
    deadlines_.erase(std::ranges::min_element(deadlines_, {}, time_of));
  }
  return deadline;
}

}  // namespace firn::server
