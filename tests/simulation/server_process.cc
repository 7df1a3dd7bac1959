// SPDX-License-Identifier: Apache-2.0
#include "simulation/server_process.h"

#include <utility>

#include "cluster/takeover/origin_file.h"
#include "replica/node/node_directory.h"
#include "simulation/call_network.h"

namespace firn::simulation {

ServerProcess::ServerProcess(TestReplica& node, CallNetwork& network,
                             cluster::MembershipSettings settings)
    : node_(node), network_(network), settings_(std::move(settings)) {
  network_.Add(*this);
}

Result<void> ServerProcess::Run() {
  if (runner_ == nullptr) {
    FIRN_TRY_ASSIGN(runner_, cluster::MembershipRunner::Open(settings_, node_.setup(), *this));
  }
  if (node_.scheduler().clock().Now() < due_) {
    return {};
  }
  due_ = runner_->Turn();
  if (progress_.failure) {
    return *progress_.failure;
  }
  if (progress_.phase == cluster::Phase::kOpening && node_.is_running() && !node_.is_up()) {
    FIRN_TRY(node_.OpenReplica());
    runner_->Attach(node_.replica(), addresses().peer);
  }
  return {};
}

void ServerProcess::Stop() {
  network_.Remove(*this);
  if (runner_ != nullptr) {
    runner_->Stop();
  }
}

void ServerProcess::OnHello(const MemberClaim& hello) {
  if (hello.cluster != progress_.identity.cluster &&
      (node_.is_up() || early_replies_.contains(cluster::Port::kPeer))) {
    runner_->NoteClaim(hello);
  }
}

std::optional<cluster::PeerReply> ServerProcess::ViewAt(cluster::Port port) const {
  if (node_.is_up()) {
    return runner_->View();
  }
  return early_replies_.contains(port) ? early_replies_.at(port) : std::nullopt;
}

std::string ServerProcess::SuggestionFor(NodeId member) const {
  return suggestions_.contains(member) ? suggestions_.at(member) : "";
}

void ServerProcess::Send(const cluster::Call& call,
                         std::function<void(Result<cluster::PeerReply>)> done) {
  network_.Send(*this, call, std::move(done));
}

Result<void> ServerProcess::OpenPort(const cluster::action::OpenPort& port) {
  early_replies_[port.port] = port.reply;
  return {};
}

void ServerProcess::Suggest(NodeId member, const std::string& address) {
  suggestions_[member] = address;
}

PeerReach ServerProcess::ReachOf(NodeId member) const { return network_.ReachOf(node_, member); }

// These two are atomic, so they bypass the faults and crashes of the process's files.
Result<void> ServerProcess::ReplaceFile(const std::string& path, std::string_view content) {
  if (node_.is_running()) {
    node_.disk().SetContent(path, content);
  }
  return {};
}

Result<void> ServerProcess::ConvertEtcd(const Identity& identity, const ReplicaState& initial) {
  if (!node_.is_running()) {
    return {};
  }
  NodeSetup direct = node_.setup();
  direct.environment.files = {std::shared_ptr<void>(), &node_.disk()};
  FIRN_TRY(CreateNode(direct, identity, initial));
  return ReplaceFile(
      JoinPath(kNodeDirectory, kOriginFileName),
      Encode(cluster::Origin{settings_.etcd->fingerprint, settings_.etcd->position}));
}

}  // namespace firn::simulation
