// SPDX-License-Identifier: Apache-2.0
//
// State and helpers shared by the etcd services. The state is thread-safe and outlives all calls.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "etcd/command.h"
#include "etcd/kv.pb.h"
#include "etcd/rpc.pb.h"
#include "etcd/watch_hub.h"
#include "server/access/access_control.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/passwords.h"
#include "server/service/call_context.h"
#include "server/service/service_context.h"

namespace firn::server {

// --- Catch-up gate.
//
// Holds clients back until the member has caught up after its start (I-S7). The port itself stays
// open, because liveness probes share it. Thread-safe.

class CatchUpGate {
 public:
  static constexpr std::chrono::seconds kTimeout{7};  // etcd's timeout for a request.
  static constexpr std::size_t kWaitingMax = 1'000;

  // Called once, with the gate locked: it must be short and must not call the gate.
  using Then = std::function<void(bool is_admitted)>;

  // `clock` outlives the gate.
  explicit CatchUpGate(const Clock& clock) : clock_(clock) {}

  void Enter(Then then) FIRN_EXCLUDES(mutex_);
  // Call periodically. Opens the gate permanently, or rejects clients that have timed out.
  void Poll(bool has_caught_up) FIRN_EXCLUDES(mutex_);
  // Call on shutdown. Unless the gate is open, it rejects all clients from now on.
  void Abandon() FIRN_EXCLUDES(mutex_);

 private:
  enum class State : std::uint8_t { kHolding, kOpen, kAbandoned };
  struct Waiter {
    Then then;
    std::chrono::nanoseconds deadline;
  };

  void MoveTo(State state) FIRN_EXCLUDES(mutex_);

  const Clock& clock_;
  Mutex mutex_;
  State state_ FIRN_GUARDED_BY(mutex_) = State::kHolding;
  std::deque<Waiter> waiting_ FIRN_GUARDED_BY(mutex_);
};

// --- Shared state.

// The etcd version reported to clients.
inline constexpr const char* kEtcdVersion = "3.7.4";
inline constexpr const char* kEtcdClusterVersion = "3.7.0";

// Name prefix of temporary snapshot files.
inline constexpr std::string_view kSnapshotPrefix = "etcd-snapshot-";

// --- Open streams.
//
// Tracks streams so that the server can end them: all on shutdown, and those that require a leader
// (metadata `hasleader: true`) after a period without one. Thread-safe.

class OpenStreams {
 public:
  explicit OpenStreams(const Clock& clock) : clock_(clock) {}

  void Add(const std::shared_ptr<Outbox>& stream, bool needs_leader) FIRN_EXCLUDES(mutex_);
  void EndAll(const RpcStatus& status) FIRN_EXCLUDES(mutex_);
  // False until the first leader is known. Until then, new streams may wait for one.
  bool has_had_leader() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return has_had_leader_;
  }
  // Call periodically. Streams that time out waiting for a leader end with kErrNoLeader.
  void NoteLeader(bool has_leader) FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::weak_ptr<Outbox> outbox;
    bool needs_leader = false;
  };

  const Clock& clock_;
  mutable Mutex mutex_;
  bool has_had_leader_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Stream> streams_ FIRN_GUARDED_BY(mutex_);
  std::size_t swept_ FIRN_GUARDED_BY(mutex_) = 0;  // Streams left after the last sweep.
  std::optional<std::chrono::nanoseconds> leaderless_since_ FIRN_GUARDED_BY(mutex_);
};

// --- Page counts.
//
// Caches how many keys remain after a page. Every response reports the total for its range, so a
// paginating client such as Kubernetes would otherwise force a recount per page. Thread-safe.

class PageCounts {
 public:
  struct Rest {
    std::uint64_t sequence = 0;  // The sequence being read.
    std::string from;            // Start of the next page.
    std::string end;             // End of the range.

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

// --- Alarms and quota.

// The replicated alarms, plus NOSPACE for this member while its disk is full.
std::vector<etcd::Alarm> ActiveAlarms(const ServiceContext& server);

// Checks writes against the quota without measuring the store for each one. Thread-safe.
class Quota {
 public:
  // Returns false if `bytes` more would exceed the quota. With `confirm`, only a fresh measurement
  // can reject the write.
  bool Admit(const ServiceContext& server, std::uint64_t bytes, bool confirm) FIRN_EXCLUDES(mutex_);

 private:
  Mutex mutex_;
  std::uint64_t used_ FIRN_GUARDED_BY(mutex_) = 0;  // The last measurement plus later writes.
  std::chrono::nanoseconds stale_at_ FIRN_GUARDED_BY(mutex_){0};
};

// --- Shared state and command submission.

// Generates lease IDs for clients that do not choose their own. Thread-safe.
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
  const ServiceContext& server;
  // Forwards a membership change to the leader. Blocks.
  const std::function<MembershipReply(const MembershipRequest&)> change_at_leader;
  const std::string snapshot_directory;  // Where snapshots are written before they are sent.
  etcd::WatchHub hub;
  LeaseIds ids;
  OpenStreams streams;
  PageCounts counts{};
  Quota quota{};
  const std::shared_ptr<std::atomic<int>> renewals_in_flight = std::make_shared<std::atomic<int>>();
  LoginThrottle throttle;
  PasswordWorkers passwords;  // Destroyed first: its threads use the members above.

  // Sets the cluster ID, member ID, term and the given revision.
  void FillHeader(etcdserverpb::ResponseHeader& header, std::uint64_t revision) const;
  // Uses the current revision.
  void FillHeader(etcdserverpb::ResponseHeader& header) const;
};

struct EtcdOutcome {
  RpcStatus status;          // Covers both replication failures and `result.refusal`.
  etcd::TxnResult result{};  // Set if this node has applied the command.
};

// Proposes a command authorized at `auth_revision` and calls `then` on `runner`, which must live
// until then. Retries while there is no leader, because etcd clients do not retry writes.
void Submit(EtcdNode& node, TaskRunner& runner, const etcd::Command& command,
            std::uint64_t auth_revision, std::function<void(const EtcdOutcome&)> then);
// As above, but restarts the call if permissions have changed.
void Submit(EtcdNode& node, CallContext& call, const etcd::Command& command,
            std::function<void(const EtcdOutcome&)> then);

// As above, then fills `header` and ends the call with the command's status.
void SubmitAndEnd(EtcdNode& node, CallContext& call, const etcd::Command& command,
                  etcdserverpb::ResponseHeader& header);

// Calls `then` on the call's thread once this node has applied all previously acknowledged writes.
// Restarts the call instead if permissions have changed, and ends it if there is no quorum.
void AwaitLinearizable(EtcdNode& node, CallContext& call, std::function<void()> then);
// As above, then runs `read` on a worker and ends the call with its status.
void ReadAndEnd(EtcdNode& node, CallContext& call, etcdserverpb::ResponseHeader& header,
                std::function<RpcStatus()> read);

// Calls `then` on the call's thread after a linearizable read, or without one if there is no
// quorum.
void CatchUpIfPossible(EtcdNode& node, CallContext& call, std::function<void()> then);

// Queries the leader about a lease. Thread-safe.
void AskLease(EtcdNode& node, const etcd::AskLease& question,
              std::function<void(CommandStatus, const etcd::LeaseAnswer&)> then);

// --- Conversion to protobuf.

inline void FillPermission(const etcd::Permission& permission, authpb::Permission& proto) {
  proto.set_permtype(static_cast<authpb::Permission::Type>(permission.kind));
  proto.set_key(permission.key);
  proto.set_range_end(permission.end);
}

inline void FillKey(const etcd::KeyValue& key, mvccpb::KeyValue& proto) {
  proto.set_key(key.key.data(), key.key.size());
  proto.set_create_revision(static_cast<std::int64_t>(key.row.create_revision));
  proto.set_mod_revision(static_cast<std::int64_t>(key.row.mod_revision));
  proto.set_version(static_cast<std::int64_t>(key.row.version));
  proto.set_lease(static_cast<std::int64_t>(key.row.lease));
  proto.set_value(key.value.data(), key.value.size());
}

inline std::string EncodeWatchEvent(const etcd::Event& event) {
  mvccpb::Event proto;
  proto.set_type(event.is_delete ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
  FillKey(event.key, *proto.mutable_kv());
  if (event.previous) {
    FillKey(*event.previous, *proto.mutable_prev_kv());
  }
  return proto.SerializeAsString();
}

}  // namespace firn::server
