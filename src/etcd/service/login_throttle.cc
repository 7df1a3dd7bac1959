// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/login_throttle.h"

#include <algorithm>
#include <string_view>

#include "base/hash.h"
#include "base/random.h"
#include "rpc/socket.h"

namespace firn::server {
namespace {

constexpr int kCountMax = 10;  // Forgotten within five minutes.

std::chrono::nanoseconds DelayAfter(int failures) {
  if (failures < LoginThrottle::kFreeFailures) {
    return std::chrono::nanoseconds(0);
  }
  const auto grown = LoginThrottle::kDelayMin * (1 << (failures - LoginThrottle::kFreeFailures));
  return std::min(grown, LoginThrottle::kDelayMax);
}

}  // namespace

LoginThrottle::LoginThrottle(const Clock& clock) : clock_(clock), seed_(EntropySeed()) {}

std::uint64_t LoginThrottle::KeyOf(std::string_view text) const {
  return Mix64(seed_, Hash64(text));
}
std::uint64_t LoginThrottle::KeyOfAddress(const std::string& address) const {
  return KeyOf(NetworkOf(address));
}

int LoginThrottle::CountOf(const Failures& failures) const {
  const auto forgotten = (clock_.Now() - failures.counted_at) / kForgetting;
  return static_cast<int>(std::max<std::int64_t>(0, failures.count - forgotten));
}

int LoginThrottle::CountIn(const Table& table, std::uint64_t key) const {
  const auto found = table.find(key);
  return found == table.end() ? 0 : CountOf(found->second);
}

// One more failure.
LoginThrottle::Failures& LoginThrottle::Add(Table& table, std::uint64_t key) const {
  if (table.size() >= kEntriesMax && !table.contains(key)) {
    std::erase_if(table, [this](const auto& entry) { return CountOf(entry.second) == 0; });
    if (table.size() >= kEntriesMax) {
      table.erase(table.begin());
    }
  }
  Failures& failures = table[key];
  failures.count = std::min(CountOf(failures) + 1, kCountMax);
  failures.counted_at = clock_.Now();
  return failures;
}

std::optional<std::chrono::nanoseconds> LoginThrottle::Reserve(const std::string& user,
                                                               const std::string& address) {
  MutexLock lock(mutex_);
  const auto own = addresses_.find(KeyOfAddress(address));
  const int own_count = own == addresses_.end() ? 0 : CountOf(own->second);
  if (own_count == 0) {
    return std::chrono::nanoseconds(0);
  }
  const std::chrono::nanoseconds now = clock_.Now();
  const std::chrono::nanoseconds at = std::max(now, own->second.next_attempt);
  if (at - now > kWaitMax) {
    return std::nullopt;
  }
  own->second.next_attempt = at + DelayAfter(std::max(own_count, CountIn(users_, KeyOf(user))));
  return at - now;
}

void LoginThrottle::NoteFailure(const std::string& user, const std::string& address) {
  MutexLock lock(mutex_);
  const Failures& of_user = Add(users_, KeyOf(user));
  Failures& own = Add(addresses_, KeyOfAddress(address));
  own.next_attempt =
      std::max(own.next_attempt, clock_.Now() + DelayAfter(std::max(own.count, of_user.count)));
}

std::size_t LoginThrottle::size() const {
  MutexLock lock(mutex_);
  return users_.size() + addresses_.size();
}

}  // namespace firn::server
