// SPDX-License-Identifier: Apache-2.0
//
// Waits in a queue of keys until it is at its head, as etcd's clients lock and elect: each member
// has a key under the queue's name, bound to its lease, and waits until those that were created
// earlier are gone. Who leaves before his turn takes his key along.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "etcd/service/etcd_node.h"
#include "etcd/watcher.h"

namespace firn::server {

class QueueMember final : public etcd::WatchReceiver,
                          public TaskRunner,
                          public std::enable_shared_from_this<QueueMember> {
 public:
  struct Place {
    std::string key;
    std::uint64_t revision = 0;  // That created it.
    std::int64_t lease = 0;
  };
  // Its turn has come, or why it never will. Called once, unless it leaves; from a worker.
  using Then = std::function<void(const RpcStatus&, const Place&)>;

  // Without a lease (0) it gets one of a minute, which is renewed while it waits.
  // `auth_revision`: at which the caller was permitted to wait.
  QueueMember(const EtcdNode& node, std::uint64_t auth_revision, const std::string& queue,
              std::int64_t lease, std::string value, Then then);
  void Enter();
  void Leave() FIRN_EXCLUDES(mutex_);

  void Take(etcd::WatchNews news) override;
  bool HasRoom() const override { return true; }
  void Post(std::function<void()> task) override { node_.node.workers.Post(std::move(task)); }

 private:
  void PutKey();
  void FindPlace();
  void Look() FIRN_EXCLUDES(mutex_);

  void AwaitEndOf(const std::string& key, std::uint64_t revision) FIRN_EXCLUDES(mutex_);
  void End(const RpcStatus& status) FIRN_EXCLUDES(mutex_);
  void KeepLease();
  bool IsWaiting() const FIRN_EXCLUDES(mutex_);

  const EtcdNode& node_;
  const std::uint64_t auth_revision_;
  const std::string prefix_;
  const std::string value_;
  const bool owns_lease_;
  Place place_;  // Of the task that goes on.
  mutable Mutex mutex_;
  Then then_ FIRN_GUARDED_BY(mutex_);  // Null once it was called.
  etcd::WatcherPointer watcher_ FIRN_GUARDED_BY(mutex_);
};

// The keys of a queue.
std::string PrefixEnd(std::string prefix);
// Of those that were created before a revision (0: of all), the key that was created first, or
// last.
Result<std::optional<mvccpb::KeyValue>> FindInQueue(const EtcdNow& now, const std::string& prefix,
                                                    std::uint64_t before, bool first);

}  // namespace firn::server
