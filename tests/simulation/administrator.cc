// SPDX-License-Identifier: Apache-2.0
#include "simulation/administrator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "replica/types/member_addresses.h"
#include "simulation/liveness.h"

namespace firn::simulation {
namespace {

constexpr std::size_t kVotersMin = 3;
constexpr std::size_t kVotersMax = 5;

}  // namespace

void Administrator::FoundCluster(RandomFaults& faults) {
  const std::uint64_t founders = deployment_.founders();
  world_.quorums.founding_voters = deployment_.founding_voters();
  for (std::uint64_t early = founders - random_.Below(founders / 2 + 1); early > 0; --early) {
    machines_.Add();
  }
  for (std::uint64_t steps = random_.OneIn(2) ? random_.Below(500) : 0; steps > 0; --steps) {
    faults.StrikeFounders();
    world_.Step();
  }
  WriteProbe probe;
  Await([&] {
    if (TestReplica* leader = world_.cluster.Leader(); leader != nullptr && random_.OneIn(5)) {
      probe.Send(*leader);
    }
    return probe.commits() > 0 ? "" : "a majority of the founders commits no write";
  });
  while (world_.cluster.size() < founders) {
    machines_.Add();
    ++world_.report.counts["late founders"];
  }
}

void Administrator::EnterJointMembership() {
  BeginRemoval(AnyMember());
  AddNewcomer(true, false);
  is_replacement_ = true;
  Await([this] { return world_.quorums.joint_phases() > 0 ? "" : "no voter is replaced"; });
}

// The machine returns at once, at its address and with an empty disk.
void Administrator::LoseDisk() {
  for (TestReplica* member : world_.Members()) {  // Or a restart may go by an older membership.
    member->machine().engine().Flush().value();
  }
  BeginRemoval(AnyMember());
  leaving_->may_be_damaged = true;
  machines_.Crash(*leaving_, CrashKind::kKill);
  machines_.Retire(*leaving_);
  AddNewcomer(false, true);
  machines_.AllowRejection(*newcomer_);
  for (std::uint64_t steps = random_.Below(150); steps > 0; --steps) {  // Nobody has noticed yet.
    world_.Step(true);
  }
  ++world_.report.counts["lost disks"];
}

void Administrator::MoveMember() {
  TestReplica& node = AnyMember();
  node.Stop();
  deployment_.Move(node.host());
  ++world_.report.counts["moves"];
}

void Administrator::Settle() {
  Await([this] { return Unsettled(); });
}

void Administrator::Await(const std::function<std::string()>& pending) {
  constexpr int kStepsMax = 3'000;
  world_.Heal();
  for (int step = 0; !world_.has_failed(); ++step) {
    const std::string what = pending();
    if (what.empty()) {
      return;
    }
    if (step == kStepsMax) {
      return world_.Violation("the cluster does not come to rest: " + what);
    }
    if (step % 20 == 0) {
      machines_.StartAll();
    }
    Continue();
    world_.Step(step % 100 != 99);  // A light load.
  }
}

std::string Administrator::Unsettled() const {
  TestReplica* leader = world_.cluster.Leader();
  if (leader == nullptr || newcomer_ != nullptr || leaving_ != nullptr) {
    return leader == nullptr      ? "nobody leads"
           : newcomer_ != nullptr ? "a new member gets no vote"
                                  : "a member does not leave";
  }
  for (const TestReplica* node : world_.cluster.hosts()) {
    if (const std::string what = Unsettled(*node, leader->machine().state()); !what.empty()) {
      return "host " + std::to_string(node->host().value) + " " + what;
    }
  }
  return "";
}

std::string Administrator::Unsettled(const TestReplica& node, const ReplicaState& state) const {
  if (machines_.IsRetired(node)) {
    return "";
  }
  if (!node.is_up()) {
    return "does not start";
  }
  if (machines_.ProcessOf(node).progress().phase != cluster::Phase::kServing ||
      !state.membership.HasVoter(node.id()) ||
      node.inspect().replica_state().membership != state.membership) {
    return "does not finish joining";
  }
  return IsListedAtItsAddress(node, state) ? "" : "is listed at an old address";
}

bool Administrator::IsListedAtItsAddress(const TestReplica& node, const ReplicaState& state) const {
  const auto listed = state.members.find(node.id());
  const Member actual = deployment_.MemberOf(node.host());
  return listed != state.members.end() && listed->second.peer_address == actual.peer_address &&
         listed->second.client_address == actual.client_address;
}

bool Administrator::HaveFoundersJoined() const {
  for (std::uint64_t host = 1; host <= deployment_.founders(); ++host) {
    TestReplica& node = world_.cluster.node(host);
    if (node.id() == NodeId{} ||
        !(membership().HasVoter(node.id()) || world_.quorums.founding_voters == 0)) {
      return false;
    }
  }
  return true;
}

void Administrator::Step() {
  Continue();
  if (!random_.OneIn(80)) {
    return;
  }
  if (TestReplica* leader = world_.cluster.Leader();
      leader != nullptr && leaving_ == nullptr && HaveFoundersJoined()) {
    BeginChange(*leader);
  }
}

void Administrator::BeginChange(TestReplica& leader) {
  const std::size_t voters = membership().voters.size();
  if (newcomer_ != nullptr) {
    if (voters >= kVotersMin && membership().HasMember(newcomer_->id()) && random_.OneIn(6)) {
      BeginRemoval(*std::exchange(newcomer_, nullptr));
    }
  } else if (random_.OneIn(4) && Unsettled().empty() && world_.damage.CountVictims() == 0) {
    MoveMember();
  } else if (voters < kVotersMax && random_.OneIn(2)) {
    is_replacement_ = random_.OneIn(3);
    if (is_replacement_) {
      BeginRemoval(AnyMember());
    }
    const bool stays_learner = is_replacement_ || random_.OneIn(3);
    AddNewcomer(stays_learner, random_.OneIn(2));
  } else if (voters > kVotersMin && random_.OneIn(2) && world_.damage.CountVictims() <= 1) {
    BeginRemoval(AnyMember());
  } else {
    leader.replica().TransferLeadership(AnyMember().id());
  }
}

void Administrator::AddNewcomer(bool stays_learner, bool reuses_address) {
  newcomer_ = &machines_.Add();
  needs_promotion_ = stays_learner;
  deployment_.Add(newcomer_->host(), stays_learner, reuses_address);
  if (reuses_address) {  // A member that is behind may still list the previous node there.
    machines_.AllowRejection(*newcomer_);
  }
  machines_.Start(*newcomer_);
}

void Administrator::BeginRemoval(TestReplica& node) {
  leaving_ = &node;
  request_ = nullptr;
  machines_.AllowRejection(node);
  world_.quorums.founding_voters = 0;
}

void Administrator::Continue() {
  // With --join, a learner that has lost its file JOIN looks like one that is to stay a learner.
  needs_promotion_ |=
      newcomer_ != nullptr && newcomer_->may_be_damaged && !deployment_.uses_peer_urls();
  if ((request_ != nullptr && !request_->is_answered) || !random_.OneIn(5)) {
    return;
  }
  TestReplica* leader = world_.cluster.Leader();
  if (leader == nullptr) {
    return;
  }
  if (leaving_ != nullptr && !is_replacement_) {
    ContinueRemoval(*leader);
  } else if (newcomer_ != nullptr) {
    ContinueJoining(*leader);
  }
}

// A machine is switched off once the request has succeeded, or once it advises that itself.
void Administrator::ContinueRemoval(TestReplica& leader) {
  const bool is_lost = machines_.IsRetired(*leaving_);
  if (membership().HasMember(leaving_->id())) {
    // With --join, the leader removes a member whose address a new node takes.
    if (!membership().is_joint() && (!is_lost || deployment_.uses_peer_urls())) {
      Ask(leader, {.kind = MembershipRequest::Kind::kRemove, .node = leaving_->id(), .member = {}});
    }
    return;
  }
  const std::shared_ptr<Request> last = std::exchange(request_, nullptr);
  const cluster::Progress& progress = machines_.ProcessOf(*leaving_).progress();
  const bool is_released =
      progress.is_released ||
      (progress.failure && progress.failure->code == ErrorCode::kInvalidArgument);
  if (is_lost) {
    leaving_ = nullptr;
  } else if ((last != nullptr && last->is_done && random_.OneIn(2)) || is_released) {
    world_.damage.Forget(leaving_->host());
    machines_.Retire(*std::exchange(leaving_, nullptr));
  }
}

void Administrator::ContinueJoining(TestReplica& leader) {
  const NodeId id = newcomer_->id();
  const Member member = deployment_.MemberOf(newcomer_->host());
  const auto is_its_place = [&](const auto& listed) {
    return IsAtAnyOf(listed.second, member.peer_urls);
  };
  if (membership().HasVoter(id)) {
    newcomer_ = nullptr;
    is_replacement_ = false;
  } else if (id != NodeId{} && needs_promotion_) {
    Ask(leader, {.kind = MembershipRequest::Kind::kPromote,
                 .node = id,
                 .member = {},
                 .replaces = is_replacement_ ? leaving_->id() : NodeId{}});
  } else if (id == NodeId{} && deployment_.uses_peer_urls() &&
             std::ranges::none_of(leader.machine().state().members, is_its_place)) {
    Ask(leader, {.kind = MembershipRequest::Kind::kAnnounce, .node = {}, .member = member});
  }
}

// Members do not forward a replacement.
void Administrator::Ask(TestReplica& leader, const MembershipRequest& change) {
  request_ = std::make_shared<Request>();
  const auto note = [request = request_](const MembershipReply& reply) {
    *request = {.is_answered = true, .is_done = reply.status == CommandStatus::kDone};
  };
  if (const TestReplica& member = AnyMember();
      member.is_up() && change.replaces == NodeId{} && random_.OneIn(2)) {
    machines_.ProcessOf(member).runner().ChangeAtLeader(change, note);
  } else {
    machines_.ProcessOf(leader).runner().Change(change, note);
  }
}

TestReplica& Administrator::AnyMember() {
  const std::vector<TestReplica*> members = world_.Members();
  return *members[random_.Below(members.size())];
}

std::size_t Administrator::VictimsMax() const {
  const std::size_t voters = world_.quorums.VotersAfterRestart();
  if (voters < kVotersMin || !HaveFoundersJoined() ||
      (leaving_ != nullptr && machines_.IsRetired(*leaving_))) {
    return 0;
  }
  return voters == kVotersMax && leaving_ == nullptr ? 2 : 1;
}

}  // namespace firn::simulation
