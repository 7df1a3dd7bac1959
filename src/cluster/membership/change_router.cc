// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/change_router.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/member/status_queries.h"
#include "cluster/membership/change_decider.h"

namespace firn::cluster {

namespace {

using ChangeKind = MembershipRequest::Kind;

constexpr std::chrono::seconds kChangeMax{7};  // For all attempts.
// A new leader needs a moment to hear from every member.
constexpr std::chrono::seconds kSettlingTime{1};
constexpr std::chrono::milliseconds kChangeRetry{25};

// A leader that cannot reach this node stays unknown to it, so any member may have to redirect.
std::vector<std::string> ClientAddresses(const MachineContext& context) {
  std::vector<std::string> addresses = context.JoinList();
  addresses.insert(addresses.begin(), context.settings.advertised.client);
  for (const MemberStatus& each : context.seen.status.members) {
    if (each.id != context.self().node && !each.member.client_address.empty()) {
      const bool leads = each.id == context.seen.status.raft.leader;
      addresses.insert(leads ? addresses.begin() : addresses.end(), each.member.client_address);
    }
  }
  return addresses;
}

void SendChange(MachineContext& context, const Call& call, const OnChange& done) {
  context.Await<Result<PeerReply>>(call, [done](const Result<PeerReply>& reply) {
    if (reply) {
      return done(reply->change);
    }
    const bool is_lost = reply.error().code == ErrorCode::kIo;
    done({is_lost ? CommandStatus::kUnknown : CommandStatus::kRefused, {}, reply.error().context});
  });
}

struct RetriedChange {
  void Finish(const MembershipReply& reply) {
    if (done) {
      std::exchange(done, nullptr)(reply);
    }
  }

  MembershipRequest change;
  Requester requester;
  std::chrono::nanoseconds start;
  OnChange done;
  MembershipReply outcome{};  // The reply if time runs out now.
  bool may_be_applied = false;
};

void AwaitApplied(MachineContext& context, const std::shared_ptr<RetriedChange>& retried) {
  const auto finish = [retried] { retried->Finish(retried->outcome); };
  if (retried->change.kind == ChangeKind::kRemove && retried->change.node == context.self().node) {
    return finish();
  }
  context.Await<CommandStatus>(action::ReadBarrier{}, [finish](CommandStatus) { finish(); });
  context.After(kSettlingTime, finish);
}

void AttemptChange(MachineContext& context, const std::shared_ptr<RetriedChange>& retried) {
  if (!retried->done) {
    return;
  }
  retried->outcome.status = CommandStatus::kUnknown;
  const auto note = [&context, retried](const MembershipReply& reply) {
    retried->outcome = reply;
    if (reply.status == CommandStatus::kDone) {
      return AwaitApplied(context, retried);
    }
    // An earlier attempt whose reply was lost may be the cause of a refusal.
    retried->may_be_applied = retried->may_be_applied || reply.status == CommandStatus::kUnknown ||
                              reply.status == CommandStatus::kStopped;
    if (retried->may_be_applied) {
      retried->outcome.status = CommandStatus::kUnknown;
    }
    const bool may_pass =
        (reply.error == MembershipError::kUnhealthy || reply.error == MembershipError::kOther) &&
        context.seen.now < retried->start + kSettlingTime;
    if (reply.status == CommandStatus::kRefused && !may_pass) {
      return retried->Finish(retried->outcome);
    }
    context.After(kChangeRetry, [&context, retried] { AttemptChange(context, retried); });
  };
  TryChange(context, retried->change, retried->requester, note);
}

}  // namespace

void TryChange(MachineContext& context, const MembershipRequest& change, Requester requester,
               const OnChange& done) {
  const ReplicaStatus& status = context.seen.status;
  const MemberStatus* leader = FindMember(status, status.raft.leader);
  if (status.raft.leader == context.self().node || context.is_sole_voter()) {
    return DecideChange(context, change, std::nullopt, done);
  }
  const bool is_own = requester == Requester::kThisNode;
  const PeerRequest request{context.self(), change};
  if (is_own && !context.settings.uses_peer_urls) {
    SendChange(context, {Port::kClient, ClientAddresses(context), {}, request}, done);
  } else if (leader != nullptr) {
    SendChange(context, {Port::kPeer, PeerAddressesOf(leader->member), leader->id, request}, done);
  } else {
    done({CommandStatus::kNotLeader});
  }
}

void RetryChange(MachineContext& context, const MembershipRequest& change, Requester requester,
                 const OnChange& done) {
  const auto retried =
      std::make_shared<RetriedChange>(RetriedChange{change, requester, context.seen.now, done});
  context.After(kChangeMax, [retried] { retried->Finish(retried->outcome); });
  AttemptChange(context, retried);
}

}  // namespace firn::cluster
