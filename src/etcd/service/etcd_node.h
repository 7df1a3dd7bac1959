// SPDX-License-Identifier: Apache-2.0
//
// What the services of etcd's API share. Thread-safe; outlives all calls.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "etcd/command.h"
#include "etcd/kv.pb.h"
#include "etcd/rpc.pb.h"
#include "etcd/service/etcd_error.h"
#include "etcd/service/passwords.h"
#include "etcd/watch_hub.h"
#include "etcd/watcher.h"
#include "server/services/access_control.h"
#include "server/services/call_context.h"
#include "server/services/service_context.h"

namespace firn::server {

// --- Open streams.
//
// The streams of etcd's API that are open, so that they can be ended from the server's side: all of
// them when the node stops, and those whose clients want a leader (metadata `hasleader: true`) when
// there has been none for long. Thread-safe.

class OpenStreams {
 public:
  explicit OpenStreams(const Clock& clock) : clock_(clock) {}

  void Add(const std::shared_ptr<Outbox>& stream, bool needs_leader) FIRN_EXCLUDES(mutex_);
  void EndAll(const RpcStatus& status) FIRN_EXCLUDES(mutex_);
  // Whether there was a leader since the start: before, a stream may wait for the first.
  bool has_had_leader() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return has_had_leader_;
  }
  // To be called now and then, with whether there is a leader.
  void NoteLeader(bool has_leader, const RpcStatus& without) FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::weak_ptr<Outbox> outbox;
    bool needs_leader = false;
  };

  const Clock& clock_;
  mutable Mutex mutex_;
  bool has_had_leader_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Stream> streams_ FIRN_GUARDED_BY(mutex_);
  std::size_t swept_ FIRN_GUARDED_BY(mutex_) = 0;  // How many were left when they were swept last.
  std::optional<std::chrono::nanoseconds> leaderless_since_ FIRN_GUARDED_BY(mutex_);
};

// --- Page counts.
//
// How many keys were left behind a page of a range. An answer tells the number of all keys in the
// range, so that whoever reads page after page, as Kubernetes does, would have what is left counted
// again each time. Thread-safe.

class PageCounts {
 public:
  struct Rest {
    std::uint64_t sequence = 0;  // Of the state that is read.
    std::string from;            // What comes after the page,
    std::string end;             // up to the end of the range.

    friend auto operator<=>(const Rest&, const Rest&) = default;
  };

  void Remember(Rest rest, std::int64_t count) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto [known, is_new] = counts_.emplace(std::move(rest), count);
    if (is_new) {
      order_.push_back(known);
    }
    if (order_.size() > kKnownMax) {
      counts_.erase(order_.front());
      order_.pop_front();
    }
  }
  std::optional<std::int64_t> Find(const Rest& rest) const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto known = counts_.find(rest);
    return known == counts_.end() ? std::nullopt : std::optional(known->second);
  }

 private:
  using Counts = std::map<Rest, std::int64_t>;
  static constexpr std::size_t kKnownMax = 1'024;

  mutable Mutex mutex_;
  Counts counts_ FIRN_GUARDED_BY(mutex_);
  std::deque<Counts::iterator> order_ FIRN_GUARDED_BY(mutex_);
};

// --- Etcd node.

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

// --- Key value.
//
// Keys as they are shown on etcd's wire.

inline void FillKey(const etcd::EventKey& key, mvccpb::KeyValue& shown) {
  shown.set_key(key.key.data(), key.key.size());
  shown.set_create_revision(static_cast<std::int64_t>(key.row.create_revision));
  shown.set_mod_revision(static_cast<std::int64_t>(key.row.mod_revision));
  shown.set_version(static_cast<std::int64_t>(key.row.version));
  shown.set_lease(static_cast<std::int64_t>(key.row.lease));
  shown.set_value(key.value.data(), key.value.size());
}

inline std::string EncodeForWire(const etcd::Event& event) {
  mvccpb::Event shown;
  shown.set_type(event.is_delete ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
  FillKey(event.key, *shown.mutable_kv());
  if (event.previous) {
    FillKey(*event.previous, *shown.mutable_prev_kv());
  }
  return shown.SerializeAsString();
}

}  // namespace firn::server
