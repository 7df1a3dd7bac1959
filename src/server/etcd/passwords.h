// SPDX-License-Identifier: Apache-2.0
//
// Password hashing (bcrypt, as in etcd), the threads that run it, and login throttling.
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
#include <unordered_set>

#include "base/clock.h"
#include "base/mutex.h"
#include "net/worker_pool.h"
#include "rpc/rpc_status.h"

namespace firn::server {

// --- Hashing.

// bcrypt ignores anything beyond this length or after a zero byte.
inline constexpr std::size_t kPasswordBytesMax = 72;

// Returns an error message if bcrypt would truncate the password, and an empty string otherwise.
std::string_view ValidatePassword(std::string_view password);

// Takes about 100 ms.
std::string HashPassword(const std::string& password);
// Hashes a random password and discards the password.
std::string HashUnknownPassword();
// An empty hash matches no password, but takes just as long to check.
bool CheckPassword(const std::string& password, const std::string& hash);

// Returns unpredictable bytes.
std::string RandomBytes(std::size_t count);

// --- Password threads.
//
// Hashes and verifies passwords on dedicated threads, because each takes about 100 ms. The queue is
// bounded. Throttled tasks wait in a separate list and occupy no thread. Thread-safe.

class PasswordWorkers {
 public:
  // Called with OK on a password thread, or with an error if the queue is full or the server is
  // stopping. After an error the task must not hash anything.
  using Task = std::function<void(const RpcStatus& status)>;
  static constexpr std::size_t kQueuedMax = 500;
  static constexpr std::size_t kDelayedMax = 1'000;

  PasswordWorkers(const Clock& clock, std::size_t threads_max);

  // Each calls the task once. A task that is refused runs before they return.
  void Run(Task task);
  void RunAfter(std::chrono::nanoseconds delay, Task task) FIRN_EXCLUDES(mutex_);

  // Starts delayed tasks that are due. Call every few tens of milliseconds.
  void Poll() FIRN_EXCLUDES(mutex_);
  // Rejects waiting and future tasks.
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
// Slows down password guessing. Each client address has two queues: one for users whose logins from
// it keep failing, and one for all others. A client with a stale password therefore does not lock
// out other users behind the same proxy. The more failures a queue has seen, the further apart its
// attempts are. Counts decay over time. An address without failures never waits, so an attacker
// elsewhere cannot lock a user out.
//
// Unknown user names are counted too. Memory is bounded. Thread-safe.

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
