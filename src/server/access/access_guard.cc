// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_guard.h"

#include <utility>

#include "replica/peer/handshake.h"
#include "rpc/server_call.h"
#include "server/access/access_rules.h"
#include "server/member/rpc_error.h"
#include "server/member/status_queries.h"

namespace firn::server {

namespace {

using Freshness = AccessRule::Freshness;
using Who = AccessRule::Who;

// etcd clients expect etcd's errors.
bool IsEtcdApi(Method method) { return method >= Method::kEtcdRange; }

Access::Denial Check(const AccessRule& rule, const AccessQuery& query,
                     const google::protobuf::Message& request) {
  switch (rule.who) {
    case Who::kEverybody: return Access::Denial::kNone;
    case Who::kUser: return query.access().IsKnown();
    case Who::kByRequest: return rule.check(query, request);
    case Who::kAdministrator:
    case Who::kAdministratorOrMember: break;
  }
  return query.access().MayAdminister();
}

std::string_view ReasonOf(Access::Denial denial) {
  switch (denial) {
    case Access::Denial::kNobody: return refusal_reason::kNoIdentity;
    case Access::Denial::kOldRevision:
    case Access::Denial::kBadToken: return refusal_reason::kInvalidToken;
    case Access::Denial::kNone:
    case Access::Denial::kDenied: break;
  }
  return refusal_reason::kPermissionDenied;
}

RpcError DenialOf(Method method, const std::string& user, Access::Denial denial) {
  if (denial == Access::Denial::kNobody && method == Method::kAddMember) {
    return {.code = RpcCode::kUnauthenticated,
            .text =
                "users are enabled: join with a peer certificate (--peer-tls-certificate) or a "
                "root token (--join-token-file)"};
  }
  if (denial == Access::Denial::kNobody) {
    return {.code = RpcCode::kUnauthenticated,
            .text =
                "users are enabled: get a token with `firn etcd token` and pass it as `--token` or "
                "metadata `token`, or use a client certificate"};
  }
  if (denial == Access::Denial::kBadToken || denial == Access::Denial::kOldRevision) {
    return {.code = RpcCode::kUnauthenticated,
            .text = "the token is not valid: get a new one with `firn etcd token`"};
  }
  return {.code = RpcCode::kPermissionDenied,
          .text = "permission denied: " + std::string(Name(method)) + " needs " +
                  std::string(RuleOf(method).needs) + ", which user \"" + user +
                  "\" does not have"};
}

AccessGuard::Verdict VerdictOf(const RpcError& refusal) { return {.status = StatusOf(refusal)}; }

}  // namespace

struct AccessGuard::Pending {
  Question question;
  TaskRunner& runner;
  Then then;
};

void AccessGuard::Run(Method method, CallContext& call, const google::protobuf::Message& request,
                      std::function<void()> handler) const {
  call.guard_ = this;
  call.guarded_method_ = method;
  call.request_ = &request;
  call.handler_ = std::move(handler);
  Ask(call, false);
}

void CallContext::Restart() { guard_->Ask(*this, true); }

bool CallContext::NeedsRestart() const { return guard_->revision() != access_.revision(); }

void AccessGuard::Ask(CallContext& call, bool has_changed) const {
  if (!is_on()) {
    call.access_ = Access();
    return call.handler_();
  }
  Admit({.method = call.guarded_method_,
         .credentials = call.GetCredentials(),
         .request = *call.request_,
         .has_changed = has_changed},
        call, [&call](const Verdict& verdict) {
          if (!verdict.status.ok()) {
            return call.End(verdict.status);
          }
          call.access_ = verdict.access;
          call.is_fresh_ = verdict.is_fresh;
          call.handler_();
        });
}

void AccessGuard::Admit(Question question, TaskRunner& runner, Then then) const {
  const AccessRule& rule = RuleOf(question.method);
  if (!is_on() || rule.who == Who::kEverybody) {
    return then({});
  }
  // Members on older releases do not check auth when they apply a firn.v1 command.
  const bool is_checked_in_log =
      rule.freshness == Freshness::kLog && (IsEtcdApi(question.method) || setup_.level.is_raised());
  const bool is_local =
      !question.has_changed &&
      (is_checked_in_log || (rule.may_be_stale != nullptr && rule.may_be_stale(question.request)) ||
       (rule.freshness == Freshness::kQuorumIfAny && setup_.replica.etcd().leader == NodeId{}));
  const auto pending = std::make_shared<const Pending>(
      Pending{.question = std::move(question), .runner = runner, .then = std::move(then)});
  if (is_local) {
    return Decide(pending, false);
  }
  setup_.replica.Read(
      [this, pending, is_strict = rule.freshness != Freshness::kQuorumIfAny](CommandStatus status) {
        pending->runner.Post([this, pending, is_strict, status] {
          if (status != CommandStatus::kDone && is_strict) {
            return pending->then(Refuse(pending->question, status));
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
  setup_.workers.Post([this, pending, is_fresh] {
    Verdict decided = *TryToDecide(pending->question, true);
    decided.is_fresh = is_fresh;
    pending->runner.Post([pending, decided = std::move(decided)] { pending->then(decided); });
  });
}

std::optional<AccessGuard::Verdict> AccessGuard::TryToDecide(const Question& question,
                                                             bool may_wait) const {
  const bool is_by_proof = RuleOf(question.method).who == Who::kAdministratorOrMember &&
                           !question.credentials.node_proof.empty();
  if (!may_wait &&
      (is_by_proof || !setup_.control.CanIdentifyWithoutBlocking(question.credentials))) {
    return std::nullopt;
  }
  if (is_by_proof) {
    return DecideByProof(question);
  }
  Result<Access> access = setup_.control.Identify(question.credentials, question.is_admitted);
  if (!access) {
    return VerdictOf(server::RpcErrorOf(access.error()));
  }
  const std::shared_ptr<Engine> engine = may_wait ? setup_.replica.engine() : nullptr;
  const AccessQuery query(*access, engine.get());
  const Access::Denial denial = Check(RuleOf(question.method), query, question.request);
  if (denial != Access::Denial::kNone) {
    return Refuse(question.method, question.credentials, *access, denial);
  }
  if (query.needs_store() && !may_wait) {
    return std::nullopt;
  }
  return Verdict{.status = RpcStatus{}, .access = *std::move(access)};
}

AccessGuard::Verdict AccessGuard::DecideByProof(const Question& question) const {
  const Result<std::shared_ptr<const NodeProof>> proof =
      setup_.proofs.Check(question.request, question.credentials.node_proof);
  if (proof) {
    return {.status = RpcStatus{}, .access = Access(*proof)};
  }
  setup_.log.NoteRefusal(question.method, "", question.credentials.address,
                         refusal_reason::kInvalidProof);
  return VerdictOf({.code = RpcCode::kUnauthenticated, .text = proof.error().context});
}

AccessGuard::Verdict AccessGuard::DecideNow(const Question& question) const {
  return is_on() ? *TryToDecide(question, true) : Verdict{};
}

// A known caller waits for no quorum. An unknown one may be a user whom this node has yet to apply.
void AccessGuard::AdmitLargeMessage(Sender sender,
                                    std::function<void(const RpcStatus&)> then) const {
  if (RuleOf(sender.method).who == Who::kEverybody) {
    return then(AnonymousMessageTooLarge());
  }
  if (!is_on() ||
      (setup_.control.CanIdentifyWithoutBlocking(sender.credentials) && IsKnown(sender))) {
    return then({});
  }
  setup_.workers.Post([this, sender = std::move(sender), then = std::move(then)] {
    const auto decide = [this, sender, then] { then(CheckIdentity(sender)); };
    if (IsKnown(sender) || setup_.replica.etcd().leader == NodeId{}) {
      return decide();
    }
    setup_.replica.Read([this, decide](CommandStatus) { setup_.workers.Post(decide); });
  });
}

bool AccessGuard::IsKnown(const Sender& sender) const {
  const Result<Access> access = setup_.control.Identify(sender.credentials, sender.is_admitted);
  return access && access->IsKnown() == Access::Denial::kNone;
}

RpcStatus AccessGuard::CheckIdentity(const Sender& sender) const {
  const Result<Access> access = setup_.control.Identify(sender.credentials, sender.is_admitted);
  if (!access) {
    return StatusOf(server::RpcErrorOf(access.error()));
  }
  const Access::Denial denial = access->IsKnown();
  return denial == Access::Denial::kNone
             ? RpcStatus{}
             : Refuse(sender.method, sender.credentials, *access, denial).status;
}

AccessGuard::Verdict AccessGuard::Refuse(Method method, const Credentials& credentials,
                                         const Access& access, Access::Denial denial) const {
  setup_.log.NoteRefusal(method, access.user(), credentials.address, ReasonOf(denial));
  return IsEtcdApi(method) ? Verdict{.status = setup_.etcd_status_of_denial(denial)}
                           : VerdictOf(DenialOf(method, access.user(), denial));
}

AccessGuard::Verdict AccessGuard::Refuse(const Question& question, CommandStatus status) const {
  return IsEtcdApi(question.method)
             ? Verdict{.status = setup_.etcd_status_of_command(status)}
             : VerdictOf(server::RpcErrorOf(status, RequestKind::kRead, LeaderOf(setup_.replica)));
}

}  // namespace firn::server
