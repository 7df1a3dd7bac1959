// SPDX-License-Identifier: Apache-2.0
//
// Slows down guessing of passwords. Failed logins are counted for each user and each client
// address; the more there are, the further apart are the next attempts from that address. Counts
// fall with time. An address without failures never waits, however often others have guessed the
// same user's password, so nobody can lock a user out.
//
// Names that no user has count like others. Memory is bounded. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/clock.h"
#include "base/mutex.h"

namespace firn::server {

class LoginThrottle {
 public:
  static constexpr int kFreeFailures = 3;  // People mistype.
  static constexpr std::chrono::milliseconds kDelayMin{250};
  static constexpr std::chrono::milliseconds kDelayMax{2'000};
  // One failure is forgotten after this time.
  static constexpr std::chrono::seconds kForgetting{30};
  // An attempt that would have to wait longer is refused.
  static constexpr std::chrono::seconds kWaitMax{5};
  static constexpr std::size_t kEntriesMax = 10'000;

  explicit LoginThrottle(const Clock& clock);

  // How long an attempt from this address has to wait. Attempts that come together get times one
  // after another. Nothing: too many wait already.
  std::optional<std::chrono::nanoseconds> Reserve(const std::string& user,
                                                  const std::string& address) FIRN_EXCLUDES(mutex_);
  void NoteFailure(const std::string& user, const std::string& address) FIRN_EXCLUDES(mutex_);

  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Failures {
    int count = 0;
    std::chrono::nanoseconds counted_at{0};
    std::chrono::nanoseconds next_attempt{0};  // Of an address.
  };
  using Table = std::unordered_map<std::uint64_t, Failures>;

  int CountOf(const Failures& failures) const;
  int CountIn(const Table& table, std::uint64_t key) const;
  Failures& Add(Table& table, std::uint64_t key) const;
  std::uint64_t KeyOf(std::string_view text) const;
  std::uint64_t KeyOfAddress(const std::string& address) const;

  const Clock& clock_;
  const std::uint64_t seed_;
  mutable Mutex mutex_;
  Table users_ FIRN_GUARDED_BY(mutex_);
  Table addresses_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
