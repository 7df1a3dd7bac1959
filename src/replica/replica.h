// SPDX-License-Identifier: Apache-2.0
// A running node: its open directory and its driver. Input is queued, and drained before each turn
// so that concurrent requests are batched. TurnArbiter picks the thread for each turn. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/mutex.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/types/command.h"
#include "replica/types/driver_host.h"
#include "replica/types/identity.h"
#include "replica/types/peer_message.h"
#include "replica/types/replica_status.h"
#include "replica/types/requests.h"

namespace firn {

namespace etcd {
class KeyCounts;
class WatchHub;
}  // namespace etcd

class BackupSource;
class Driver;
class Engine;
class LeaseGate;
class PublishedStore;
class RequestInbox;
class StoreView;
class TurnArbiter;
struct NodeParts;
struct ReplicaSetup;

// The state currently visible to etcd clients.
struct EtcdNow {
  std::shared_ptr<Engine> engine;
  etcd::StoreState state;
  Term term;
  NodeId leader;  // 0: none is known.
  std::shared_ptr<etcd::KeyCounts> key_counts{};
};

class Replica final : private DriverHost {
 public:
  // Opens and starts the node. No other replica may use its scheduler. Fails like OpenNode.
  static Result<std::unique_ptr<Replica>> Start(ReplicaSetup setup);
  // Like Start, but the caller takes the place of the node's task: it calls Poll, and Stop on the
  // same thread. One thread can thus run a whole cluster.
  static Result<std::unique_ptr<Replica>> Open(ReplicaSetup setup);
  ~Replica() override;
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Fails pending requests, and later ones at once. Blocks until any log write in flight has
  // finished. The store stays readable.
  void Stop() FIRN_EXCLUDES(mutex_);

  // Callbacks run exactly once, in a turn on any thread, and must be quick. The command's views
  // must stay valid until then. A follower forwards the command if `may_forward`, and otherwise
  // replies kNotLeader. Only commands from one thread reach the driver in order.
  void Submit(const Command& command, bool may_forward, CommandWaiter& waiter);
  void Submit(const Command& command, bool may_forward, CommandCallback reply) {
    Submit(command, may_forward, NewWaiter(std::move(reply)));
  }
  // kDone: the store holds every write that was acknowledged anywhere before the call. The only
  // member of a cluster replies at once, on the calling thread, and so may a leader with a lease.
  void Read(const ReadCallback& reply);
  // kDone: the store is at most `age_ms_max` stale. 0 accepts any age, but a member that has just
  // started catches up first, unless it has data and finds no leader.
  void ReadStale(std::uint64_t age_ms_max, const ReadCallback& reply);
  // The applied state, to be read after Read or ReadStale.
  StoreView OpenView() const;
  // Call if the view must be read again. With kDone, the reply has a view that need not be. It may
  // come at once, on the calling thread.
  enum class ViewUse : std::uint8_t {
    kFirstRead,  // No client has seen the view, so it may be replaced.
    kLaterRead,
    kStaleRead,  // Any read of a view that was opened after ReadStale. It needs no quorum.
  };
  void Refresh(const StoreView& view, ViewUse use,
               const std::function<void(CommandStatus, const StoreView&)>& reply);
  // This member's estimate of the cluster's time, since 1970. Cheap.
  std::chrono::milliseconds ClusterNow() const;
  // The latest that the cluster's time may be. Cheap.
  std::chrono::milliseconds ClusterNowMax() const;
  // See ReplicaState::wall_offset. Cheap.
  std::chrono::milliseconds WallOffset() const;
  // Calls `wake` as soon as the store has a write after `revision`, and otherwise like RetryLater.
  void AwaitWrite(std::uint64_t revision, const std::function<void()>& wake);
  // Calls `retry` as soon as a leader becomes known, and otherwise at the next tick or stop.
  void RetryLater(std::function<void()> retry) FIRN_EXCLUDES(mutex_);
  // Leader only. Replies once the change is applied and visible in Status.
  void ChangeMembership(const MembershipRequest& request,
                        const std::function<void(const MembershipReply&)>& reply);
  // 0 picks the most up-to-date voter. Poll Status for the result.
  void TransferLeadership(NodeId to);
  // Raises the level to kClusterLevel, which every member has just been seen to support. Poll
  // cluster_level for the result.
  void AllowNewestLevel();
  // Queues a peer's message, or drops it if the queue is full.
  void Receive(NodeId from, PeerMessageKind kind, std::string bytes);
  void MessagesLost(NodeId peer);
  void PeerUnreachable(NodeId peer);
  // See kLinkProgressBytes.
  void LinkProgressed(NodeId peer) FIRN_EXCLUDES(mutex_);
  // Call before shutdown to fail commands that are blocked, for example on a full disk.
  void GiveUpWaiting();
  // Sets the hub to notify of new revisions, or null. The old one is unused once this returns.
  void SetWatchHub(etcd::WatchHub* hub) FIRN_EXCLUDES(hub_mutex_);

  ReplicaStatus Status() const FIRN_EXCLUDES(mutex_);
  const Identity& identity() const;
  // A startup warning for the operator; usually empty.
  const std::string& notice() const;
  // The current store. A snapshot may replace it at any time, but the returned one stays readable.
  std::shared_ptr<Engine> engine() const;
  EtcdNow etcd() const;
  // A cheap way to read this field of EtcdNow::state.
  bool is_auth_enabled() const;
  // The locally applied cluster level (command.h). Cheap.
  std::uint64_t cluster_level() const;
  // The id of the cluster in which the data began (origin.h), or 0 if that is unknown. Cheap.
  std::uint64_t origin() const;
  std::size_t keyspace_count() const;
  // Backs up the applied state. See BackupSource::Begin. Damage that it finds gets repaired.
  Result<std::unique_ptr<BackupSource>> BeginBackup() const FIRN_EXCLUDES(mutex_);

  // Only for the caller of Open, until it calls Stop.

  // Runs a turn if the task would wake up now, and returns whether it did. Errors are fatal.
  Result<bool> Poll();
  // Lets turns also run outside Poll, as they do after Start.
  void AdmitGuests() { admits_guests_ = true; }
  // Call Wake after giving it an input.
  Driver& driver() { return *driver_; }
  void Wake() override;
  const NodeParts& parts() const { return *parts_; }

 private:
  struct PeerInput {
    NodeId from;
    PeerMessageKind kind;
    std::string bytes;
  };
  using Task = std::function<void()>;  // For rare requests.
  using Input = std::variant<PeerInput, Task>;

  Replica(ReplicaSetup setup, NodeParts parts);

  // DriverHost.
  void OnStoreChanged(const StateMachine& machine) override FIRN_EXCLUDES(mutex_);
  void OnMembersChanged(const ReplicaState& state) override FIRN_EXCLUDES(mutex_);

  // False once the node has stopped.
  bool Enqueue(Input input, std::size_t bytes = 0) FIRN_EXCLUDES(mutex_);
  void EnqueueRead(const ReadCallback& reply, std::optional<std::uint64_t> age_ms_max);
  // Hands the queued inputs to the driver.
  void Dispatch() FIRN_EXCLUDES(mutex_);
  void DispatchRequests();
  void DispatchRead(ReadCallback reply, std::optional<std::uint64_t> age_ms_max);
  void Run();
  // Only the task ticks, because a tick uses files.
  Result<void> Turn(bool may_tick) FIRN_EXCLUDES(mutex_);
  bool MayAdmitGuests() const;
  // Answers all requests, and closes the node unless it has failed.
  void Finish() FIRN_EXCLUDES(mutex_);
  void RunRetries() FIRN_EXCLUDES(mutex_);
  std::chrono::milliseconds TimeAt(std::chrono::microseconds offset) const;
  void WakeWriteWaiters(std::uint64_t latest);
  void CheckCatchUp();
  void ReadWhileCatchingUp(const ReadCallback& reply);
  void Publish(std::optional<Error> failure) FIRN_EXCLUDES(mutex_);

  const std::unique_ptr<const ReplicaSetup> setup_;
  const std::unique_ptr<NodeParts> parts_;
  const std::unique_ptr<PublishedStore> store_;
  std::shared_ptr<RequestInbox> requests_;
  std::shared_ptr<TurnArbiter> arbiter_;
  bool has_task_ = false;
  bool admits_guests_ = false;
  // Used only in turns.
  std::unique_ptr<Driver> driver_;
  std::vector<Input> dispatching_;
  std::multimap<std::uint64_t, Task> write_waiters_;  // By revision.
  Result<void> last_turn_;
  std::chrono::nanoseconds reported_until_{0};  // Time reported to the driver.
  std::chrono::nanoseconds tick_due_{0};
  bool are_members_stale_ = true;
  enum class CatchUp : std::uint8_t { kBehind, kConfirming, kDone };
  CatchUp catch_up_ = CatchUp::kBehind;
  bool has_awaited_leader_ = false;  // A read has timed out while catching up.

  Mutex hub_mutex_;  // Separate, because the hub may call etcd().
  etcd::WatchHub* hub_ FIRN_GUARDED_BY(hub_mutex_) = nullptr;

  mutable Mutex mutex_;
  ConditionVariable changed_;
  bool stopped_ FIRN_GUARDED_BY(mutex_) = false;    // Inputs are refused.
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;  // The task has exited.
  std::vector<Input> inputs_ FIRN_GUARDED_BY(mutex_);
  std::vector<NodeId> progressed_links_ FIRN_GUARDED_BY(mutex_);
  std::vector<Task> retries_ FIRN_GUARDED_BY(mutex_);
  std::size_t received_bytes_ FIRN_GUARDED_BY(mutex_) = 0;  // Peer messages in inputs_.
  ReplicaStatus status_ FIRN_GUARDED_BY(mutex_);
  // Whatever any client has seen was applied here first, so reads need no read index. Cleared
  // before a second member receives anything.
  std::atomic<bool> is_sole_member_{false};
  std::shared_ptr<const LeaseGate> lease_gate_;            // Set once, by Open.
  std::atomic<std::chrono::microseconds> clock_offset_{};  // See ClusterClock::offset.
  std::atomic<std::chrono::microseconds> clock_offset_max_{};
};

}  // namespace firn
