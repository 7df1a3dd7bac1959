// SPDX-License-Identifier: Apache-2.0
//
// What the services of etcd's API share. Thread-safe; outlives all calls.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/mutex.h"
#include "base/random.h"
#include "etcd/command.h"
#include "etcd/rpc.pb.h"
#include "etcd/service/etcd_error.h"
#include "etcd/service/login_throttle.h"
#include "etcd/service/open_streams.h"
#include "etcd/service/page_counts.h"
#include "etcd/service/password_work.h"
#include "etcd/watch_hub.h"
#include "server/services/access_control.h"
#include "server/services/exchange.h"
#include "server/services/service_context.h"

namespace firn::server {

// Of leases that clients leave to the server to name. Thread-safe.
class LeaseIds {
 public:
  explicit LeaseIds(std::uint64_t seed) : random_(seed) {}
  // Random and positive.
  std::int64_t Next() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return static_cast<std::int64_t>(random_.Next() >> 1 | 1);
  }

 private:
  Mutex mutex_;
  Random random_ FIRN_GUARDED_BY(mutex_);
};

struct EtcdNode {
  const ServiceContext& node;
  etcd::WatchHub& hub;
  LeaseIds& ids;
  const AccessControl& access;
  OpenStreams& streams;
  PageCounts& counts;
  PasswordWork& passwords;
  LoginThrottle& throttle;
  // Has the leader change who takes part, where this node does not lead. Blocks.
  std::function<Result<void>(const MembershipRequest&)> change_at_leader{};
  std::string snapshot_directory{};  // Where snapshots are written before they are sent.

  // Cluster, member and term; the revision is the answer's own business.
  void Fill(etcdserverpb::ResponseHeader& header, std::uint64_t revision) const;
  // With the revision of now.
  void Fill(etcdserverpb::ResponseHeader& header) const;
};

// What came of a command.
struct EtcdOutcome {
  RpcStatus status;  // OK: the result counts, and is applied here.
  etcd::TxnResult result{};
};

// Has a command carried out, and tells `then` by the runner, which lives until then. While
// nobody leads it is asked again, as etcd's clients expect, who do not repeat writes themselves.
// `auth_revision` is that at which it was permitted.
void Submit(const EtcdNode& node, TaskRunner& runner, const etcd::Command& command,
            std::uint64_t auth_revision, std::function<void(const EtcdOutcome&)> then);
// The same for the caller of an exchange, which begins anew if what he may do has changed.
void Submit(const EtcdNode& node, CallContext& exchange, const etcd::Command& command,
            std::function<void(const EtcdOutcome&)> then);

// What the leader knows of a lease. Any thread.
void AskLease(const EtcdNode& node, const etcd::AskLease& question,
              std::function<void(CommandStatus, const etcd::LeaseAnswer&)> then);

}  // namespace firn::server
