// SPDX-License-Identifier: Apache-2.0
//
// Passwords as etcd keeps them, by bcrypt.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/clock.h"
#include "base/mutex.h"
#include "rpc/support/worker_pool.h"
#include "rpc/wire_format.h"

namespace firn::server {

// --- Password.

// Bcrypt looks at no more, and ends at the first zero byte.
inline constexpr std::size_t kPasswordBytesMax = 72;

// Why a new password is refused, because a part of it would not count; empty: it is not.
std::string_view WhyUnusable(std::string_view password);

// Takes about a tenth of a second.
std::string HashPassword(const std::string& password);
// The hash of a password that nobody knows.
std::string HashUnknownPassword();
// False for every password if the hash is empty. As slow.
bool IsPassword(const std::string& password, const std::string& hash);

// That nobody can guess.
std::string RandomBytes(std::size_t count);

// --- Password work.
//
// Hashes and compares passwords, which takes a tenth of a second each, on threads that nothing else
// waits for. Few tasks wait in the queue; those that a throttle delays wait in a list, without a
// thread. Thread-safe.

class PasswordWork {
 public:
  // Gets OK on one of the threads. Else it is not to hash anything, and gets the reason: there is
  // no room for it, or the server ends.
  using Task = std::function<void(const RpcStatus& status)>;
  static constexpr std::size_t kQueuedMax = 500;
  static constexpr std::size_t kDelayedMax = 1'000;

  PasswordWork(const Clock& clock, std::size_t threads_max);

  // Each calls the task once. A task that is refused runs before they return.
  void Run(Task task);
  void RunAfter(std::chrono::nanoseconds delay, Task task) FIRN_EXCLUDES(mutex_);

  // Starts the tasks whose delay is over. To be called every few hundredths of a second.
  void Poll() FIRN_EXCLUDES(mutex_);
  // Refuses the tasks that wait, and all that come.
  void Stop() FIRN_EXCLUDES(mutex_);

 private:
  const Clock& clock_;
  Mutex mutex_;
  std::multimap<std::chrono::nanoseconds, Task> delayed_ FIRN_GUARDED_BY(mutex_);  // By due time.
  std::atomic<bool> is_stopping_{false};
  WorkerPool threads_;
};

// --- Login throttle.
//
// Slows down guessing of passwords. Failed logins are counted for each user and each client
// address; the more there are, the further apart are the next attempts from that address. Counts
// fall with time. An address without failures never waits, however often others have guessed the
// same user's password, so nobody can lock a user out.
//
// Names that no user has count like others. Memory is bounded. Thread-safe.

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
