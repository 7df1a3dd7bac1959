// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/login_throttle.h"

#include <algorithm>
#include <string_view>

#include "base/hash.h"
#include "base/random.h"
#include "limits/limit.h"
#include "net/socket_address.h"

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

LoginThrottle::Keys LoginThrottle::KeysOf(const std::string& user,
                                          const std::string& address) const {
  const std::string network = net::NetworkOf(address);
  return {
      .user = KeyOf(user), .address = KeyOf(network), .login = Mix64(KeyOf(network), KeyOf(user))};
}

// Once a user has failed at this address, its failures at other addresses count too.
bool LoginThrottle::KeepsFailing(const Keys& keys) const {
  return CountIn(logins_, keys.login) > 0 && CountIn(users_, keys.user) >= kFreeFailures;
}

int LoginThrottle::CountOf(const Failures& failures) const {
  const auto forgotten = (clock_.Now() - failures.counted_at) / kDecayInterval;
  return static_cast<int>(std::max<std::int64_t>(0, failures.count - forgotten));
}

int LoginThrottle::CountIn(const Table& table, std::uint64_t key) const {
  const auto found = table.find(key);
  return found == table.end() ? 0 : CountOf(found->second);
}

// Records a failure.
LoginThrottle::Failures& LoginThrottle::Add(Table& table, std::uint64_t key) const {
  if (table.size() >= kEntriesMax && !table.contains(key)) {
    std::erase_if(table, [this](const auto& entry) { return CountOf(entry.second) == 0; });
    if (table.size() >= kEntriesMax) {
      NoteLimitReached(Limit::kLoginFailures);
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
  const Keys keys = KeysOf(user, address);
  MutexLock lock(mutex_);
  const bool keeps_failing = KeepsFailing(keys);
  Table& queues = keeps_failing ? failing_queues_ : ordinary_queues_;
  const int count = CountIn(queues, keys.address);
  if (count == 0 || (!keeps_failing && successful_logins_.contains(keys.login))) {
    return std::chrono::nanoseconds(0);
  }
  Failures& queue = queues.at(keys.address);
  const std::chrono::nanoseconds now = clock_.Now();
  const std::chrono::nanoseconds at = std::max(now, queue.next_attempt);
  if (at - now > kWaitMax) {
    NoteLimitReached(Limit::kLoginDelay);
    return std::nullopt;
  }
  queue.next_attempt =
      at + DelayAfter(std::max(count, keeps_failing ? CountIn(users_, keys.user) : 0));
  return at - now;
}

void LoginThrottle::NoteFailure(const std::string& user, const std::string& address) {
  const Keys keys = KeysOf(user, address);
  MutexLock lock(mutex_);
  const int user_count = Add(users_, keys.user).count;
  Add(logins_, keys.login);
  Failures& queue = Add(KeepsFailing(keys) ? failing_queues_ : ordinary_queues_, keys.address);
  queue.next_attempt =
      std::max(queue.next_attempt, clock_.Now() + DelayAfter(std::max(queue.count, user_count)));
}

void LoginThrottle::NoteSuccess(const std::string& user, const std::string& address) {
  const Keys keys = KeysOf(user, address);
  MutexLock lock(mutex_);
  if (successful_logins_.size() >= kEntriesMax && !successful_logins_.contains(keys.login)) {
    successful_logins_.erase(successful_logins_.begin());
  }
  successful_logins_.insert(keys.login);
}

std::size_t LoginThrottle::size() const {
  MutexLock lock(mutex_);
  return std::max({users_.size(), logins_.size(), failing_queues_.size(), ordinary_queues_.size(),
                   successful_logins_.size()});
}

}  // namespace firn::server
