// SPDX-License-Identifier: Apache-2.0
//
// Passes events to the parts, and leads a node that has an identity through its phases.
#include "cluster/membership/membership_machine.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/membership/address_publisher.h"
#include "cluster/membership/bootstrapper.h"
#include "cluster/membership/change_decider.h"
#include "cluster/membership/change_router.h"
#include "cluster/membership/copy_detector.h"
#include "cluster/membership/dialler_check.h"
#include "cluster/membership/founding_rules.h"
#include "cluster/membership/founding_state.h"
#include "cluster/membership/initial_members.h"
#include "cluster/membership/machine_context.h"
#include "cluster/membership/member_finder.h"
#include "cluster/membership/place_registrar.h"
#include "cluster/membership/release_check.h"
#include "cluster/membership/removal_detector.h"
#include "cluster/membership/rival_detector.h"
#include "replica/node/node_directory.h"

namespace firn::cluster {

namespace {

// How long a member that has moved delays its startup. The others may start only after it.
constexpr std::chrono::seconds kPublishingMax{5};
constexpr std::chrono::seconds kLeaderlessPublishingMax{2};

}  // namespace

struct MembershipMachine::Parts {
  Parts(MembershipSettings settings, StoredMembership stored)
      : context(std::move(settings), std::move(stored)) {
    context.After({}, [this] { Start(); });
  }

  void operator()(const event::Timeout&) { context.RunDueSteps(); }
  void operator()(const event::Completed& completed) { context.Complete(completed); }
  void operator()(const event::ReplicaStarted& started);
  void operator()(const event::Claimed& claim);
  void operator()(const event::TlsFailed& failure);
  void operator()(const event::Requested& request);
  void operator()(const event::HolderRequested& request);
  void operator()(const event::UnregisteredDialler& dialler) { diallers.Check(dialler); }

  void Start();
  void Restart();
  void HastenFirstElection();
  void CatchUp();
  void KeepAnnouncedVote();
  void RequestPromotion(const NextStep& next);
  void FinishJoining();
  void Publish();
  void PublishOnceCaughtUp();

  MachineContext context;
  Bootstrapper bootstrapper{context};
  AddressPublisher publisher{context};
  MemberFinder finder{context};
  PlaceRegistrar registrar{context};
  RemovalDetector removal{context};
  CopyDetector copies{context};
  DiallerCheck diallers{context};
  RivalDetector rivals{context};
  UpgradeWatch upgrade{context};
};

void MembershipMachine::Parts::Start() {
  const MembershipSettings& settings = context.settings;
  const StoredMembership& stored = context.stored;
  if (const std::string risk = RiskOfJoinList(settings, 0); !risk.empty()) {
    context.Log(net::LogLevel::kWarning, "settings", {{"what", risk}});
  }
  if (!stored.identity) {
    bootstrapper.Start();
  } else if (stored.fence) {
    context.Fail(FenceError(*stored.fence, settings.data, settings.uses_peer_urls));
  } else {
    CheckReleases(context, *stored.identity, stored.members_to_check, [this, &stored] {
      if (!stored.first_start && stored.join && !stored.join->provisional_list.empty()) {
        return RecordFirstStart(context, stored.join->provisional_list, [this] { Restart(); });
      }
      Restart();
    });
  }
}

// A claim holds only as long as the other cluster keeps dialling.
void MembershipMachine::Parts::Restart() {
  context.progress.identity = *context.stored.identity;
  ReportFirstStart(context);
  const auto open = [this] { context.Enter(Phase::kOpening); };
  if (!context.stored.is_claimed) {
    return open();
  }
  context.Enter(Phase::kListening, "listening for members of an existing cluster");
  context.Require(action::OpenPort{Port::kPeer, context.self()}, [this, open] {
    context.After(kLongListen, [this, open] {
      context.progress.claimed_by.empty()
          ? context.Require(action::StoreFile{kClaimFileName, std::nullopt}, open)
          : open();
    });
  });
}

// Anyone can fail TLS, so this never stops a node that serves. It only keeps an earlier claim
// alive.
void MembershipMachine::Parts::operator()(const event::TlsFailed& failure) {
  if (context.self() == Identity()) {
    bootstrapper.OnTlsFailure(failure.with);
  } else if (context.progress.phase == Phase::kListening) {
    rivals.Yield("a node that failed TLS from " + failure.with + " probably");
  }
}

void MembershipMachine::Parts::operator()(const event::Claimed& claim) {
  if (context.self() == Identity()) {
    bootstrapper.OnClaim(claim.Describe());
  } else if (context.progress.phase == Phase::kListening) {
    rivals.Yield(claim.Describe());
  } else if (context.own() != nullptr) {
    rivals.OnClaim(claim);
  }
}

void MembershipMachine::Parts::operator()(const event::HolderRequested& request) {
  copies.FindHolder(request.member, [this, id = request.id](const std::optional<Holder>& holder) {
    context.Emit(action::Reply{id, {CommandStatus::kNotLeader}, holder});
  });
}

void MembershipMachine::Parts::operator()(const event::Requested& request) {
  const auto reply = [this, id = request.id](const MembershipReply& outcome) {
    context.Emit(action::Reply{id, outcome});
  };
  request.may_forward ? RetryChange(context, request.change, Requester::kAdministrator, reply)
                      : DecideChange(context, request.change, request.caller, reply);
}

void MembershipMachine::Parts::operator()(const event::ReplicaStarted& started) {
  context.settings.advertised.peer = started.peer_address;
  copies.Start();
  rivals.Start();
  finder.Search();
  removal.Start();
  upgrade.Start();
  if (!context.stored.join) {
    Publish();
    KeepAnnouncedVote();
  } else if (context.stored.join->has_peer_urls()) {
    context.Log(net::LogLevel::kInfo, "catching up with the other members");
    context.Enter(Phase::kCatchingUp, "catching up with the other members");
    HastenFirstElection();
    registrar.Register();
    CatchUp();
  } else if (context.settings.stays_learner || context.is_sole_voter()) {
    FinishJoining();
  } else {  // With --join a learner serves, because its promotion may wait for a silent voter.
    HastenFirstElection();
    Publish();
    CatchUp();
  }
}

// Only the founder has data in this term, so no other campaign can collide with its own.
void MembershipMachine::Parts::HastenFirstElection() {
  if (context.own() != nullptr && context.seen.status.raft.hard.term == kFoundingTerm &&
      !context.has_ended()) {
    context.Emit(action::Campaign{});
    context.After(kRetryInterval, [this] { HastenFirstElection(); });
  }
}

// Runs as long as JOIN exists, even after a restart.
void MembershipMachine::Parts::CatchUp() {
  const ReplicaStatus& status = context.seen.status;
  const bool is_announced = context.stored.join->has_peer_urls();
  if (context.has_ended()) {
    return;
  }
  if (status.failure && is_announced) {
    return context.Fail(*status.failure);
  }
  if (context.is_caught_up() && !context.own()->member.is_unstarted()) {
    if (context.own()->is_learner && (context.own()->member.wants_vote || !is_announced)) {
      return RequestPromotion([this] { CatchUp(); });
    }
    return FinishJoining();
  }
  if (!context.knows_leader()) {
    context.WarnOfWait("the cluster has no leader",
                       {"advice",
                        "start the other members; a new cluster needs the one that created it, "
                        "and a majority with the data directories that they had then; " +
                            AdviceToStartOver(context.settings)});
  }
  context.After(kStatusInterval, [this] { CatchUp(); });
}

// A member that was announced as a voter gets its vote even if it has lost JOIN.
void MembershipMachine::Parts::KeepAnnouncedVote() {
  const MemberStatus* own = context.own();
  if (!context.has_ended() && (own == nullptr || (own->is_learner && own->member.wants_vote))) {
    const NextStep again = [this] { KeepAnnouncedVote(); };
    context.is_caught_up() ? RequestPromotion(again) : context.After(kRetryInterval, again);
  }
}

void MembershipMachine::Parts::RequestPromotion(const NextStep& next) {
  const MembershipRequest change{MembershipRequest::Kind::kPromote, context.self().node, {}};
  TryChange(context, change, Requester::kThisNode, [this, next](const MembershipReply& reply) {
    if (reply.status != CommandStatus::kDone) {
      context.LogRetry(net::LogLevel::kInfo, reply.reason);
      return context.After(kRetryInterval, next);
    }
    context.Log(net::LogLevel::kInfo, "promoted to voter");
    context.Await<CommandStatus>(action::ReadBarrier{}, [this, next](CommandStatus read) {
      context.After(read == CommandStatus::kDone ? kStatusInterval : kRetryInterval, next);
    });
  });
}

void MembershipMachine::Parts::FinishJoining() {
  const action::StoreFile deletion{kJoinFileName, std::nullopt};
  if (context.progress.phase < Phase::kPublishing) {
    return context.Require(deletion, [this] { Publish(); });
  }
  context.Await<Result<void>>(deletion, [](const Result<void>&) {});  // Or the next start does it.
}

// Clients and new members take addresses from the member list, so it should be right first.
void MembershipMachine::Parts::Publish() {
  context.Enter(Phase::kPublishing, "publishing this member's addresses");
  copies.CheckBeforeMove([this] {
    publisher.Publish([this, was_caught_up = context.is_caught_up()] {
      context.Enter(Phase::kServing);
      if (!was_caught_up) {
        PublishOnceCaughtUp();
      }
    });
  });
  context.After(kLeaderlessPublishingMax, [this] {
    if (!context.knows_leader() && !context.is_sole_voter()) {
      context.Enter(Phase::kServing);
    }
  });
  context.After(kPublishingMax, [this] { context.Enter(Phase::kServing); });
}

// The member list that the node started with may be outdated.
void MembershipMachine::Parts::PublishOnceCaughtUp() {
  if (context.is_caught_up()) {
    copies.CheckBeforeMove([this] { publisher.Publish([] {}); });
  } else if (!context.has_ended()) {
    context.After(kRetryInterval, [this] { PublishOnceCaughtUp(); });
  }
}

MembershipMachine::MembershipMachine(MembershipSettings settings, StoredMembership stored)
    : parts_(std::make_unique<Parts>(std::move(settings), std::move(stored))) {}

MembershipMachine::~MembershipMachine() = default;

std::vector<Action> MembershipMachine::Step(const MembershipEvent& event, Observation observation) {
  parts_->context.seen = std::move(observation);
  std::visit(*parts_, event);
  return parts_->context.TakeActions();
}

std::chrono::nanoseconds MembershipMachine::deadline() const { return parts_->context.deadline(); }

}  // namespace firn::cluster
