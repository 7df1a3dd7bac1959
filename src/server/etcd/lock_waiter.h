// SPDX-License-Identifier: Apache-2.0
//
// Implements etcd's lock and election recipe. Each waiter puts a leased key under the queue's
// prefix and waits until all older keys are gone. A waiter that leaves early deletes its key.
// Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "etcd/kv.pb.h"
#include "etcd/watch_hub.h"
#include "server/access/task_runner.h"
#include "server/etcd/lock_service.h"

namespace firn::server {

class LockWaiter final : public etcd::WatchReceiver,
                         public TaskRunner,
                         public std::enable_shared_from_this<LockWaiter> {
 public:
  struct WaiterKey {
    std::string key;
    std::uint64_t revision = 0;  // The key's create revision.
    std::int64_t lease = 0;
  };
  // Called once, on a worker, when the waiter reaches the front or fails. Not called after Leave.
  using Then = std::function<void(const rpc::RpcStatus&, const WaiterKey&)>;

  // If `lease` is 0, grants a one-minute lease and renews it while waiting. The caller was
  // authorized at `auth_revision`.
  LockWaiter(EtcdLockService& service, std::uint64_t auth_revision, const std::string& queue,
             std::int64_t lease, std::string value, Then then);
  void Enter();
  void Leave() FIRN_EXCLUDES(mutex_);

  void Take(etcd::WatchNotification notification) override;
  bool HasRoom() const override { return true; }
  void Post(std::function<void()> task) override { service_.workers.Submit(std::move(task)); }

 private:
  void PutKey();
  void ReadCreateRevision();
  void CheckOwner() FIRN_EXCLUDES(mutex_);

  void WaitDelete(const std::string& key, std::uint64_t revision) FIRN_EXCLUDES(mutex_);
  void End(const rpc::RpcStatus& status) FIRN_EXCLUDES(mutex_);
  void KeepAlive();
  bool IsWaiting() const FIRN_EXCLUDES(mutex_);

  EtcdLockService& service_;
  const std::uint64_t auth_revision_;
  const std::string prefix_;
  const std::string value_;
  const bool owns_lease_;
  WaiterKey entry_;  // Owned by the current step's task.
  mutable Mutex mutex_;
  Then then_ FIRN_GUARDED_BY(mutex_);  // Null once it was called.
  etcd::WatcherPointer watcher_ FIRN_GUARDED_BY(mutex_);
};

// Returns the range end that covers all keys with `prefix`, which ends in '/'.
std::string PrefixEnd(std::string prefix);
// Returns the oldest (`first`) or newest key created before revision `before` (0: no bound).
Result<std::optional<mvccpb::KeyValue>> FindInQueue(const EtcdNow& now,
                                                    const etcd::KeyInterval& keys,
                                                    std::uint64_t before, bool first);

}  // namespace firn::server
