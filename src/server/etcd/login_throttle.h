// SPDX-License-Identifier: Apache-2.0
//
// Slows down password guessing. Each client address has two queues: one for users whose logins from
// it keep failing, and one for all others. A client with a stale password therefore does not lock
// out other users behind the same proxy. The more failures a queue has seen, the further apart its
// attempts are. Counts decay over time. An address without failures never waits, so an attacker
// elsewhere cannot lock a user out.
//
// Unknown user names are counted too. Memory is bounded. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "base/clock.h"
#include "base/mutex.h"

namespace firn::server {

class LoginThrottle {
 public:
  static constexpr int kFreeFailures = 3;  // People mistype.
  static constexpr std::chrono::milliseconds kDelayMin{250};
  static constexpr std::chrono::milliseconds kDelayMax{2'000};
  // One failure is forgotten after this time.
  static constexpr std::chrono::seconds kDecayInterval{30};
  // An attempt that would have to wait longer is refused.
  static constexpr std::chrono::seconds kWaitMax{5};
  static constexpr std::size_t kEntriesMax = 10'000;

  explicit LoginThrottle(const Clock& clock);

  // Returns how long this attempt must wait. Concurrent attempts get consecutive slots. Returns
  // nullopt if too many are already waiting.
  std::optional<std::chrono::nanoseconds> Reserve(const std::string& user,
                                                  const std::string& address) FIRN_EXCLUDES(mutex_);
  void NoteFailure(const std::string& user, const std::string& address) FIRN_EXCLUDES(mutex_);
  // From now on the user does not wait at this address, unless its own logins keep failing.
  void NoteSuccess(const std::string& user, const std::string& address) FIRN_EXCLUDES(mutex_);

  // The number of entries in the largest table.
  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Failures {
    int count = 0;
    std::chrono::nanoseconds counted_at{0};
    std::chrono::nanoseconds next_attempt{0};  // For queues only.
  };
  using Table = std::unordered_map<std::uint64_t, Failures>;
  struct Keys {
    std::uint64_t user = 0;
    std::uint64_t address = 0;
    std::uint64_t login = 0;  // The user at the address.
  };

  int CountOf(const Failures& failures) const;
  int CountIn(const Table& table, std::uint64_t key) const;
  Failures& Add(Table& table, std::uint64_t key) const;
  std::uint64_t KeyOf(std::string_view text) const;
  Keys KeysOf(const std::string& user, const std::string& address) const;
  bool KeepsFailing(const Keys& keys) const FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const std::uint64_t seed_;
  mutable Mutex mutex_;
  Table users_ FIRN_GUARDED_BY(mutex_);
  Table logins_ FIRN_GUARDED_BY(mutex_);
  // By address.
  Table failing_queues_ FIRN_GUARDED_BY(mutex_);
  Table ordinary_queues_ FIRN_GUARDED_BY(mutex_);
  std::unordered_set<std::uint64_t> successful_logins_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
