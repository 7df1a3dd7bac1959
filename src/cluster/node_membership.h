// SPDX-License-Identifier: Apache-2.0
//
// Gives the membership machine a server's threads and ports. The starting thread calls Bootstrap,
// Attach, Start and WhenRemoved, in that order. The rest is thread-safe after Attach.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "cluster/client_port_caller.h"
#include "cluster/cluster_settings.h"
#include "cluster/membership/membership_runner.h"
#include "cluster/peer_port.h"
#include "env/owned_lane.h"
#include "firn/result.h"
#include "peer/peer_transport.h"

namespace firn::cluster {

class NodeMembership final : private MembershipHost {
 public:
  struct Setup {
    ClusterSettings config;
    NodeSetup node;
    AdvertisedAddresses advertised;
    PeerTransportConfig peer_config;    // With no identity yet.
    std::function<bool()> is_stopping;  // Ends the waits of Bootstrap and Start with kClosed.
    std::function<void(const Progress&)> on_progress;  // Must be quick.
    // Makes the client port answer probes, or replaces its reply. Called within Bootstrap.
    std::function<Result<void>(const PeerReply&, const std::string& why)> serve_probes;
  };
  explicit NodeMembership(Setup setup);
  // Waits for calls. The replica and the transport must be stopped, and still exist.
  ~NodeMembership() override;

  // Blocks until the directory has an identity. kInvalidArgument if the cluster rejects the node.
  Result<Progress> Bootstrap();
  void Attach(Replica& replica, PeerTransport& transport, const std::string& peer_address);
  // Blocks until the node may report that it is ready.
  Result<void> Start(const NodeProofs& proofs) FIRN_EXCLUDES(mutex_);
  // Each runs at most once, before Stop returns, and may block. See Progress::is_released.
  void WhenRemoved(std::function<void()> on_removed, std::function<void()> on_released)
      FIRN_EXCLUDES(mutex_);
  // Ends all changes without waiting for another node. Probes are still answered.
  void Stop() FIRN_EXCLUDES(mutex_);

  MembershipRunner& runner() { return *runner_; }
  // Blocks for MembershipRunner::ChangeAtLeader.
  MembershipReply ChangeAtLeader(const MembershipRequest& change) FIRN_EXCLUDES(mutex_);
  // Blocks for a member's view, with its summary. kNotFound if another node responds.
  Result<PeerReply> Probe(const MemberStatus& member);

 private:
  // MembershipHost.
  void Wake() override FIRN_EXCLUDES(mutex_);
  void OnProgress(const Progress& progress) override FIRN_EXCLUDES(mutex_);
  void Log(net::LogLevel level, const std::string& line) override;
  void Send(const Call& call, std::function<void(Result<PeerReply>)> done) override;
  Result<void> OpenPort(const action::OpenPort& port) override;
  void ClosePeerPort() override;
  void Suggest(NodeId member, const std::string& address) override;
  void Approve(NodeId node, const std::string& address) override;
  PeerReach ReachOf(NodeId member) const override;
  Result<void> ReplaceFile(const std::string& path, std::string_view content) override;
  Result<void> ConvertEtcd(const Identity& identity, const ReplicaState& initial) override;

  Result<PeerReply> CallPort(const Call& call);
  Result<PeerReply> WithArchiveKey(PeerReply view);
  void AwaitWake(std::chrono::nanoseconds due, std::chrono::nanoseconds limit)
      FIRN_EXCLUDES(mutex_);
  Progress CurrentProgress() FIRN_EXCLUDES(mutex_);
  void ReportRemoval() FIRN_REQUIRES(mutex_);

  Setup setup_;
  Scheduler& scheduler_ = *setup_.node.environment.scheduler;
  const Replica* replica_ = nullptr;
  PeerTransport* transport_ = nullptr;
  std::atomic<bool> is_stopped_ = false;

  Mutex mutex_;
  ConditionVariable changed_;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;
  Progress progress_ FIRN_GUARDED_BY(mutex_);
  std::function<void()> on_removed_ FIRN_GUARDED_BY(mutex_);
  std::function<void()> on_released_ FIRN_GUARDED_BY(mutex_);

  std::unique_ptr<MembershipRunner> runner_;
  std::optional<WaitingPeerPort> waiting_port_;
  ClientPortCaller client_port_{setup_.config, scheduler_.clock()};
  OwnedLane calls_{scheduler_, {.name = "firn-join-call", .threads = 4, .starts_on_demand = true}};
  // One thread takes the turns, and the other reports a removal.
  OwnedLane turns_{scheduler_, {.name = "firn-join", .threads = 2, .starts_on_demand = true}};
};

}  // namespace firn::cluster
