// SPDX-License-Identifier: Apache-2.0
// Stands in for the two ports of a server. It carries the membership machines' calls over the
// cluster's links, with their losses and delays, and decides by addresses which peers connect.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/random.h"
#include "cluster/membership/calls.h"
#include "replica/cluster_testing.h"
#include "replica/types/member_reach.h"

namespace firn::simulation {

class ServerProcess;

class CallNetwork {
 public:
  using Done = std::function<void(Result<cluster::PeerReply>)>;

  CallNetwork(TestCluster& nodes, std::uint64_t seed);

  void Add(ServerProcess& process);
  // Its calls under way may still arrive, but are never completed.
  void Remove(const ServerProcess& process);
  void Send(const ServerProcess& from, cluster::Call call, Done done);
  void Step();

  PeerReach ReachOf(const TestReplica& from, NodeId member) const;

 private:
  struct Exchange {
    NodeId from;  // A host.
    cluster::Call call;
    Done done;  // Null once it is completed or abandoned.
    std::size_t attempts = 0;
    int redirects = 0;
  };
  using ExchangePtr = std::shared_ptr<Exchange>;
  struct Event {
    ExchangePtr exchange;
    std::function<void()> run;
  };

  void After(std::uint64_t steps, const ExchangePtr& exchange, std::function<void()> run);
  std::uint64_t DrawDelay();
  bool Passes(NodeId from, NodeId to);
  void TryNextAddress(const ExchangePtr& exchange);
  void Arrive(const ExchangePtr& exchange, const std::string& address);
  void ChangeOnClientPort(const ExchangePtr& exchange, ServerProcess& target);
  void Reply(const ExchangePtr& exchange, const TestReplica& target,
             const cluster::PeerReply& reply);
  static void Complete(Exchange& exchange, Result<cluster::PeerReply> outcome);
  ServerProcess* ListenerAt(const std::string& address) const;
  void DeliverClaims();
  void ReportUnregisteredDiallers();
  bool AcceptsAddress(const TestReplica& acceptor, const TestReplica& dialler) const;
  TestReplica* Route(const TestReplica& from, NodeId member) const;
  TestReplica* Dialled(const TestReplica& from, NodeId member) const;
  bool Dials(const TestReplica& from, const TestReplica& to) const;

  TestCluster& cluster_;
  Random random_;
  std::map<NodeId, ServerProcess*> processes_;  // By host.
  std::multimap<std::uint64_t, Event> events_;  // By step.
};

}  // namespace firn::simulation
