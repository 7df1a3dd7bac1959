// SPDX-License-Identifier: Apache-2.0
// One run of a server on a simulated machine: the real membership machine, which founds or joins a
// cluster and then has the replica started.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/membership/membership_runner.h"
#include "replica/replica_testing.h"

namespace firn::simulation {

class CallNetwork;

class ServerProcess final : private cluster::MembershipHost {
 public:
  ServerProcess(TestReplica& node, CallNetwork& network, cluster::MembershipSettings settings);

  // Handles what is due. After an error the process must end.
  Result<void> Run();
  // Call before the replica stops.
  void Stop();

  // A member of some cluster dials the peer port.
  void OnHello(const MemberClaim& hello);
  // What the port answers to a probe, if it is open.
  std::optional<cluster::PeerReply> ViewAt(cluster::Port port) const;
  // The address at which the membership machine has found the member, or an empty one.
  std::string SuggestionFor(NodeId member) const;
  bool HasApproved(NodeId node, const std::string& address) const {
    return approved_.contains(node) && approved_.at(node) == address;
  }

  TestReplica& node() const { return node_; }
  cluster::MembershipRunner& runner() const { return *runner_; }  // While the node is up.
  const cluster::AdvertisedAddresses& addresses() const { return settings_.advertised; }
  const cluster::Progress& progress() const { return progress_; }
  const std::string& last_log_line() const { return last_log_line_; }

 private:
  void Wake() override { due_ = {}; }
  void OnProgress(const cluster::Progress& progress) override { progress_ = progress; }
  void Log(net::LogLevel, const std::string& line) override { last_log_line_ = line; }
  void Send(const cluster::Call& call,
            std::function<void(Result<cluster::PeerReply>)> done) override;
  Result<void> OpenPort(const cluster::action::OpenPort& port) override;
  void ClosePeerPort() override { early_replies_.erase(cluster::Port::kPeer); }
  void Suggest(NodeId member, const std::string& address) override;
  void Approve(NodeId node, const std::string& address) override { approved_[node] = address; }
  PeerReach ReachOf(NodeId member) const override;
  Result<void> ReplaceFile(const std::string& path, std::string_view content) override;
  Result<void> ConvertEtcd(const Identity& identity, const ReplicaState& initial) override;

  TestReplica& node_;
  CallNetwork& network_;
  const cluster::MembershipSettings settings_;
  std::unique_ptr<cluster::MembershipRunner> runner_;
  std::chrono::nanoseconds due_{0};
  cluster::Progress progress_;
  std::string last_log_line_;
  std::map<cluster::Port, std::optional<cluster::PeerReply>> early_replies_;
  std::map<NodeId, std::string> suggestions_;
  std::map<NodeId, std::string> approved_;
};

}  // namespace firn::simulation
