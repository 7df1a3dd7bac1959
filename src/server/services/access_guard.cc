// SPDX-License-Identifier: Apache-2.0
#include "server/services/access_guard.h"

#include <utility>

#include "server/services/refusal.h"
#include "server/services/service_context.h"

namespace firn::server {
namespace {

using Freshness = AccessRule::Freshness;
using Who = AccessRule::Who;

// Clients of etcd's API expect its errors.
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
                "users are enabled: a node joins with a certificate (--peer-tls-certificate) or a "
                "token of root (--join-token-file)"};
  }
  if (denial == Access::Denial::kNobody) {
    return {.code = RpcCode::kUnauthenticated,
            .text =
                "users are enabled: send a token (`firn etcd token` gets one, `--token` takes it) "
                "as metadata `token`, or show a certificate"};
  }
  if (denial == Access::Denial::kBadToken) {
    return {.code = RpcCode::kUnauthenticated,
            .text = "the token is not valid any more: ask for a new one"};
  }
  return {.code = RpcCode::kPermissionDenied,
          .text = "permission denied: " + std::string(Name(method)) + " needs " +
                  std::string(RuleOf(method).needs) + ", which no role of user \"" + user +
                  "\" permits"};
}

AccessGuard::Verdict VerdictOf(const RpcError& refusal) { return {.status = StatusOf(refusal)}; }

}  // namespace

struct AccessGuard::Pending {
  Question question;
  TaskRunner& runner;
  Then then;
};

void AccessGuard::Run(Method method, CallContext& exchange,
                      const google::protobuf::Message& request,
                      std::function<void()> handler) const {
  exchange.guard_ = this;
  exchange.method_ = method;
  exchange.request_ = &request;
  exchange.handler_ = std::move(handler);
  Ask(exchange, false);
}

void CallContext::Restart() { guard_->Ask(*this, true); }

bool CallContext::NeedsRestart() const { return guard_->revision() != access_.revision(); }

void AccessGuard::Ask(CallContext& exchange, bool has_changed) const {
  if (!is_on()) {
    exchange.access_ = Access();
    return exchange.handler_();
  }
  Admit({.method = exchange.method_,
         .credentials = exchange.GetCredentials(),
         .request = *exchange.request_,
         .has_changed = has_changed},
        exchange, [&exchange](const Verdict& verdict) {
          if (!verdict.status.ok()) {
            return exchange.End(verdict.status);
          }
          exchange.access_ = verdict.access;
          exchange.is_fresh_ = verdict.is_fresh;
          exchange.handler_();
        });
}

void AccessGuard::Admit(Question question, TaskRunner& runner, Then then) const {
  const AccessRule& rule = RuleOf(question.method);
  if (!is_on() || rule.who == Who::kEverybody) {
    return then({});
  }
  Begin(std::make_shared<const Pending>(
      Pending{.question = std::move(question), .runner = runner, .then = std::move(then)}));
}

void AccessGuard::Begin(const std::shared_ptr<const Pending>& pending) const {
  const Question& question = pending->question;
  const AccessRule& rule = RuleOf(question.method);
  // Members of an earlier release would not check a command of firn.v1 in the log.
  const bool is_checked_in_log =
      rule.freshness == Freshness::kLog && (IsEtcdApi(question.method) || setup_.level.is_raised());
  const bool is_local =
      !question.has_changed &&
      (is_checked_in_log || (rule.may_be_stale != nullptr && rule.may_be_stale(question.request)) ||
       (rule.freshness == Freshness::kQuorumIfAny && setup_.replica.etcd().leader == NodeId{}));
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
  if (!may_wait && (is_by_proof || !setup_.control.IdentifiesAtOnce(question.credentials))) {
    return std::nullopt;
  }
  if (is_by_proof) {
    return DecideByProof(question);
  }
  Result<Access> access = setup_.control.Identify(question.credentials);
  if (!access) {
    return VerdictOf(server::RpcErrorOf(access.error()));
  }
  const std::shared_ptr<Engine> engine = may_wait ? setup_.replica.engine() : nullptr;
  const AccessQuery query(*access, engine.get());
  const Access::Denial denial = Check(RuleOf(question.method), query, question.request);
  if (denial != Access::Denial::kNone) {
    return Refuse(question, access->user(), denial);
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

RpcStatus AccessGuard::CheckNow(const Question& question) const {
  return is_on() ? TryToDecide(question, true)->status : RpcStatus{};
}

AccessGuard::Verdict AccessGuard::Refuse(const Question& question, const std::string& user,
                                         Access::Denial denial) const {
  setup_.log.NoteRefusal(question.method, user, question.credentials.address, ReasonOf(denial));
  return IsEtcdApi(question.method) ? Verdict{.status = setup_.etcd_status_of_denial(denial)}
                                    : VerdictOf(DenialOf(question.method, user, denial));
}

AccessGuard::Verdict AccessGuard::Refuse(const Question& question, CommandStatus status) const {
  return IsEtcdApi(question.method)
             ? Verdict{.status = setup_.etcd_status_of_command(status)}
             : VerdictOf(server::RpcErrorOf(status, RequestKind::kRead, LeaderOf(setup_.replica)));
}

}  // namespace firn::server
