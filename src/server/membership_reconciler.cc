// SPDX-License-Identifier: Apache-2.0
#include "server/membership_reconciler.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "rpc/support/log.h"
#include "server/founding_rules.h"
#include "server/services/service_context.h"

namespace firn::server {
namespace {

// This many probe rounds take about as long as an election.
constexpr int kMeetingRounds = 8;
// This many rounds without a leader take longer than an election.
constexpr int kSilentRounds = 15;

}  // namespace

MembershipReconciler::MembershipReconciler(Setup setup)
    : setup_(std::move(setup)), thread_("firn-join", 1) {
  thread_.Post([this] {
    const Result<void> ran = Run();
    if (!ran && ran.error().code != ErrorCode::kClosed) {  // The next startup finishes the work.
      Log(LogLevel::kError, "the membership of this node is not as it should be",
          {{"why", ran.error().context}});
    }
  });
}

MembershipReconciler::~MembershipReconciler() { Stop(); }

Result<std::unique_ptr<ClusterClient>> MembershipReconciler::Ask(
    std::vector<std::string> endpoints) const {
  return setup_.ask(std::move(endpoints), [this] { return stopping_.load(); });
}

Result<void> MembershipReconciler::Run() {
  FIRN_TRY(FindOthers());
  FIRN_TRY(TellAddresses());
  FIRN_TRY(SeekVote());
  FIRN_TRY(TellOfOtherClusters());
  return AwaitRemoval();
}

// While a leader is known, members find each other unaided. A leader that cannot reach this node
// stays unknown, so reaching any member that can relay our address is enough. Nodes that start
// later do their own probing.
Result<void> MembershipReconciler::FindOthers() {
  if (setup_.others.empty()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto others, Ask(setup_.others));
  const Identity& self = setup_.replica.identity();
  bool has_met = false;
  for (int round = 0; setup_.replica.Status().raft.leader == NodeId{}; ++round) {
    if (has_met && round >= kMeetingRounds) {
      return {};
    }
    for (const std::string& address : setup_.others) {
      const Result<Neighbour> met = others->Ask(address);
      if (met && met->cluster == self.cluster && met->node != self.node &&
          !met->peer_address.empty()) {
        setup_.transport.Suggest(met->node, met->peer_address);
        has_met = true;
      }
    }
    if (!others->Pause()) {
      return Error{ErrorCode::kClosed, "told to stop"};
    }
  }
  return {};
}

Result<void> MembershipReconciler::TellAddresses() {
  const ReplicaStatus status = setup_.replica.Status();
  const MemberStatus* self = FindMember(status, setup_.replica.identity().node);
  if (self == nullptr || (self->member.peer_address == setup_.advertised.peer &&
                          self->member.client_address == setup_.advertised.client)) {
    return {};
  }
  std::vector<std::string> endpoints{setup_.advertised.client};
  for (const MemberStatus& member : status.members) {
    if (member.id != self->id) {
      endpoints.push_back(member.member.client_address);
    }
  }
  endpoints.insert(endpoints.end(), setup_.others.begin(), setup_.others.end());
  FIRN_TRY_ASSIGN(const auto cluster, Ask(std::move(endpoints)));
  FIRN_TRY(cluster->AddMember({.directory = self->member.directory,
                               .peer_address = setup_.advertised.peer,
                               .client_address = setup_.advertised.client},
                              setup_.replica.identity().cluster));
  Log(LogLevel::kInfo, "the cluster knows where this node is now",
      {{"clients", setup_.advertised.client}, {"peers", setup_.advertised.peer}});
  return {};
}

// A new node is a learner until it catches up. It requests its own promotion as long as JOIN
// exists, even after a restart.
Result<void> MembershipReconciler::SeekVote() {
  FIRN_TRY_ASSIGN(const std::optional<JoinAttempt> attempt, ReadJoinFile(setup_.directory));
  if (!attempt) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto cluster, Ask(SplitAddresses(attempt->through)));
  const Identity& self = setup_.replica.identity();
  Result<void> promoted = cluster->Promote(self.node, self.cluster);
  if (promoted) {
    Log(LogLevel::kInfo, "this node has its vote");
  } else if (promoted.error().code == ErrorCode::kClosed) {
    return promoted;
  } else {
    Log(LogLevel::kError, "this node stays a learner",
        {{"through", attempt->through}, {"why", promoted.error().context}});
  }
  return DeleteJoinFile(setup_.directory);
}

// Only warns: a node with data stays in its cluster regardless of --join.
Result<void> MembershipReconciler::TellOfOtherClusters() {
  if (setup_.others.empty()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto others, Ask(setup_.others));
  for (const std::string& address : setup_.others) {
    const Result<Neighbour> met = others->Ask(address);
    if (met && met->cluster != 0 && met->cluster != setup_.replica.identity().cluster) {
      Log(LogLevel::kWarning, "--join names a node of another cluster, which this node is not in",
          {{"address", address},
           {"advice",
            "to join it, stop this node, empty " + setup_.directory + " and start it again"}});
    }
  }
  return {};
}

// Peers usually disconnect a removed node before it learns of the removal. A joining node only has
// a provisional member list, in which it is a learner, so it cannot tell yet.
Result<void> MembershipReconciler::AwaitRemoval() {
  std::vector<std::string> endpoints{setup_.advertised.client};
  const NodeId self = setup_.replica.identity().node;
  FIRN_TRY_ASSIGN(const auto others, Ask(std::move(endpoints)));
  for (int silent = 0; others->Pause();) {
    const ReplicaStatus status = setup_.replica.Status();
    const MemberStatus* own = FindMember(status, self);
    const bool is_told = own == nullptr && !status.members.empty();
    const bool may_be_removed =
        own != nullptr && !own->is_learner && status.raft.leader == NodeId{};
    silent = may_be_removed ? silent + 1 : 0;
    if (is_told || (silent >= kSilentRounds && PeerConfirmsRemoval(*others))) {
      setup_.on_removed();
      Log(LogLevel::kError, "this node was removed from its cluster",
          {{"advice", "delete " + setup_.directory +
                          ", and start it with --join to let it take "
                          "part again"}});
      return {};
    }
    silent %= kSilentRounds;
  }
  return {};
}

// A peer that has applied at least as much as this voter and does not list it has applied its
// removal.
bool MembershipReconciler::PeerConfirmsRemoval(ClusterClient& others) const {
  const Identity& self = setup_.replica.identity();
  const ReplicaStatus status = setup_.replica.Status();
  return std::ranges::any_of(status.members, [&](const MemberStatus& member) {
    if (member.id == self.node || member.member.client_address.empty()) {
      return false;
    }
    const Result<Neighbour> met = others.Ask(member.member.client_address);
    return met && met->cluster == self.cluster && !met->members.empty() &&
           met->applied >= status.applied.value && std::ranges::count(met->members, self.node) == 0;
  });
}

}  // namespace firn::server
