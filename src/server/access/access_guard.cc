// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_guard.h"

#include <atomic>
#include <chrono>
#include <utility>

#include "server/access/access_rule.h"
#include "server/member/status_watch.h"

namespace firn::server {

namespace {

using Who = AccessRule::Who;

Access::Denial Check(const AccessRule& rule, const AccessQuery& query,
                     const google::protobuf::Message& request) {
  if (query.access().IsKnown() == Access::Denial::kStranger) {
    return Access::Denial::kStranger;
  }
  switch (rule.who) {
    case Who::kEverybody: return Access::Denial::kNone;
    case Who::kUser: return query.access().IsKnown();
    case Who::kByRequest: return rule.check(query, request);
    case Who::kAdministrator:
    case Who::kAdministratorOrMember: break;
  }
  return query.access().MayAdminister();
}

// Clients renew the shortest lease, of two seconds, after one.
constexpr std::chrono::milliseconds kPromptReadMax{500};

std::string_view ReasonOf(Access::Denial denial) {
  switch (denial) {
    case Access::Denial::kStranger:
    case Access::Denial::kNobody: return refusal_reason::kNoIdentity;
    case Access::Denial::kOldRevision:
    case Access::Denial::kBadToken: return refusal_reason::kInvalidToken;
    case Access::Denial::kNone:
    case Access::Denial::kDenied: break;
  }
  return refusal_reason::kPermissionDenied;
}

bool MayBeStale(const AccessGuard::Question& question) {
  const AccessRule& rule = question.method.rule;
  return !question.has_changed && rule.may_be_stale != nullptr &&
         rule.may_be_stale(question.request);
}

// Whether the local auth state decides if no quorum answers.
bool WorksWithoutQuorum(const AccessGuard::Question& question) {
  return IsQuorumOptional(question.method.rule.freshness) || MayBeStale(question);
}

struct Finding {
  Access access;
  Access::Denial denial;
};

// Checks against the local auth state, and logs nothing. Returns nullopt if that could block and
// `may_wait` is false.
std::optional<Result<Finding>> Examine(const AccessGuard::Setup& setup,
                                       const AccessGuard::Question& question, bool may_wait) {
  const bool is_join = question.method.rule.who == Who::kAdministratorOrMember &&
                       question.method.name == "firn.v1.ClusterService/AddMember";
  std::optional<Access> cached =
      may_wait || is_join
          ? std::nullopt
          : setup.control.IdentifyInMemory(question.credentials, question.is_admitted);
  if (!may_wait && !cached) {
    return std::nullopt;
  }
  Result<Access> access = cached ? *std::move(cached)
                          : is_join
                              ? setup.control.IdentifyJoiner(question.credentials)
                              : setup.control.Identify(question.credentials, question.is_admitted);
  if (!access) {
    return Result<Finding>(access.error());
  }
  const std::shared_ptr<Engine> engine = may_wait ? setup.replica.engine() : nullptr;
  const AccessQuery query(*access, engine.get());
  const Access::Denial denial = Check(question.method.rule, query, question.request);
  if (!query.status()) {
    return Result<Finding>(query.status().error());
  }
  if (denial == Access::Denial::kNone && query.needs_store() && !may_wait) {
    return std::nullopt;
  }
  return Result<Finding>(Finding{.access = *std::move(access), .denial = denial});
}

}  // namespace

struct AccessGuard::Pending {
  Question question;
  TaskRunner& runner;
  Then then;
};

void AccessGuard::Admit(Question question, TaskRunner& runner, Then then) const {
  const AccessRule& rule = question.method.rule;
  // Any other caller may be a user whom this node has yet to apply.
  if (!is_on() && question.credentials.is_trusted) {
    return then({});
  }
  const bool is_checked_in_log = rule.freshness == AuthFreshness::kLog;
  const bool may_admit_locally =
      !question.has_changed && (is_checked_in_log || MayBeStale(question));
  const bool is_local = !question.has_changed && IsQuorumOptional(rule.freshness) &&
                        setup_.replica.etcd().leader == NodeId{};
  const auto pending = std::make_shared<const Pending>(
      Pending{.question = std::move(question), .runner = runner, .then = std::move(then)});
  if (pending->question.is_fresh) {
    return Decide(pending, true);
  }
  if (may_admit_locally) {
    return AdmitLocallyOrRead(pending);
  }
  if (is_local) {
    return Decide(pending, false);
  }
  rule.freshness == AuthFreshness::kQuorumIfPrompt ? DecideAfterPromptRead(pending)
                                                   : DecideAfterRead(pending);
}

// The read and the timeout race to continue. The loser must not touch the call, which may be gone.
void AccessGuard::DecideAfterPromptRead(const std::shared_ptr<const Pending>& pending) const {
  struct Race {
    std::shared_ptr<const Pending> Win() {
      return is_over.exchange(true) ? nullptr : std::move(prize);
    }

    std::shared_ptr<const Pending> prize;
    std::atomic<bool> is_over{false};
  };
  const auto race = std::make_shared<Race>();
  race->prize = pending;
  setup_.replica.Read([this, race](CommandStatus status) {
    if (const auto won = race->Win()) {
      won->runner.Post([this, won, status] { Decide(won, status == CommandStatus::kDone); });
    }
  });
  const auto give_up = [this, race](bool, const ReplicaStatus&) {
    if (const auto won = race->Win()) {
      won->runner.Post([this, won] { AdmitLocallyOrRead(won); });
    }
  };
  setup_.status_watch.Await({.holds = [race](const ReplicaStatus&) { return race->is_over.load(); },
                             .limit = kPromptReadMax,
                             .done = give_up});
}

// A refusal may come from a grant that this node has yet to apply.
void AccessGuard::AdmitLocallyOrRead(const std::shared_ptr<const Pending>& pending) const {
  const auto proceed = [this](const std::shared_ptr<const Pending>& call, Result<Finding> found) {
    if (!found) {
      call->then({.status = dialect_.status_of_store_error(found.error())});
    } else if (found->denial == Access::Denial::kNone) {
      call->then({.access = std::move(found->access)});
    } else if (MayBeStale(call->question) && setup_.replica.etcd().leader == NodeId{}) {
      Decide(call, false);
    } else {
      DecideAfterRead(call);
    }
  };
  if (auto found = Examine(setup_, pending->question, false)) {
    return proceed(pending, *std::move(found));
  }
  setup_.workers.Submit([this, pending, proceed] {
    pending->runner.Post([pending, proceed, found = *Examine(setup_, pending->question, true)] {
      proceed(pending, found);
    });
  });
}

void AccessGuard::DecideAfterRead(const std::shared_ptr<const Pending>& pending) const {
  const bool is_strict = !WorksWithoutQuorum(pending->question);
  setup_.replica.Read([this, pending, is_strict](CommandStatus status) {
    pending->runner.Post([this, pending, is_strict, status] {
      if (status != CommandStatus::kDone && is_strict) {
        return pending->then({.status = dialect_.status_of_failed_read(status, setup_.replica)});
      }
      Decide(pending, status == CommandStatus::kDone);
    });
  });
}

void AccessGuard::Decide(const std::shared_ptr<const Pending>& pending, bool is_fresh) const {
  std::optional<Verdict> verdict = TryToDecide(pending->question, false);
  if (verdict) {
    verdict->is_fresh = is_fresh;
    return pending->then(*verdict);
  }
  setup_.workers.Submit([this, pending, is_fresh] {
    Verdict decided = *TryToDecide(pending->question, true);
    decided.is_fresh = is_fresh;
    pending->runner.Post([pending, decided = std::move(decided)] { pending->then(decided); });
  });
}

std::optional<Verdict> AccessGuard::TryToDecide(const Question& question, bool may_wait) const {
  const bool is_by_proof = question.method.rule.who == Who::kAdministratorOrMember &&
                           !question.credentials.node_proof.empty();
  if (is_by_proof) {
    return may_wait ? std::optional(DecideByProof(question)) : std::nullopt;
  }
  std::optional<Result<Finding>> examined = Examine(setup_, question, may_wait);
  if (!examined) {
    return std::nullopt;
  }
  Result<Finding>& found = *examined;
  if (!found) {
    return Verdict{.status = dialect_.status_of_store_error(found.error())};
  }
  if (found->denial != Access::Denial::kNone) {
    return Refuse(question.method, question.credentials, found->access, found->denial);
  }
  return Verdict{.status = rpc::RpcStatus{}, .access = std::move(found->access)};
}

Verdict AccessGuard::DecideByProof(const Question& question) const {
  const Result<std::shared_ptr<const cluster::NodeProof>> proof =
      setup_.proofs.Check(question.request, question.credentials.node_proof);
  if (proof) {
    return {.status = rpc::RpcStatus{}, .access = Access(*proof)};
  }
  if (proof.error().code != ErrorCode::kInvalidArgument) {  // This node could not check it.
    return {.status = dialect_.status_of_store_error(proof.error())};
  }
  setup_.log.NoteRefusal(question.method.name, "", question.credentials.address,
                         refusal_reason::kInvalidProof);
  return {.status = rpc::Refused(rpc::RpcCode::kUnauthenticated, rpc::Cause::kLoginFailed,
                                 proof.error().context)};
}

Verdict AccessGuard::DecideNow(const Question& question) const {
  return is_on() || !question.credentials.is_trusted ? *TryToDecide(question, true) : Verdict{};
}

// A known caller waits for no quorum. An unknown one may be a user whom this node has yet to apply.
void AccessGuard::AdmitLargeMessage(Sender sender,
                                    std::function<void(const rpc::RpcStatus&)> then) const {
  if (const auto access = setup_.control.IdentifyInMemory(sender.credentials, sender.is_admitted);
      access && access->IsKnown() == Access::Denial::kNone) {
    return then({});
  }
  setup_.workers.Submit([this, sender = std::move(sender), then = std::move(then)] {
    const auto decide = [this, sender, then] { then(CheckIdentity(sender)); };
    if (IsKnown(sender) || setup_.replica.etcd().leader == NodeId{}) {
      return decide();
    }
    setup_.replica.Read([this, decide](CommandStatus) { setup_.workers.Submit(decide); });
  });
}

bool AccessGuard::IsKnown(const Sender& sender) const {
  const Result<Access> access = setup_.control.Identify(sender.credentials, sender.is_admitted);
  return access && access->IsKnown() == Access::Denial::kNone;
}

rpc::RpcStatus AccessGuard::CheckIdentity(const Sender& sender) const {
  const Result<Access> access = setup_.control.Identify(sender.credentials, sender.is_admitted);
  if (!access) {
    return dialect_.status_of_store_error(access.error());
  }
  const Access::Denial denial = access->IsKnown();
  return denial == Access::Denial::kNone
             ? rpc::RpcStatus{}
             : Refuse(sender.method, sender.credentials, *access, denial).status;
}

Verdict AccessGuard::Refuse(const GuardedMethod& method, const Credentials& credentials,
                            const Access& access, Access::Denial denial) const {
  setup_.log.NoteRefusal(method.name, access.user(), credentials.address, ReasonOf(denial));
  if (denial == Access::Denial::kNobody) {  // The message names the user that the caller claimed.
    const Access claimed(nullptr, 0, credentials.certificate_name);
    return {.status = dialect_.status_of_denial(method, claimed, denial)};
  }
  return {.status = dialect_.status_of_denial(method, access, denial)};
}

}  // namespace firn::server
