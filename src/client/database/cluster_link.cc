// SPDX-License-Identifier: Apache-2.0
#include "client/database/cluster_link.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/check.h"
#include "client/database/call_specs.h"
#include "client/database/discovery.h"
#include "client/database/errors.h"
#include "client/database/login.h"
#include "client/database/opening.h"
#include "client/database/requests.h"
#include "client/database/responses.h"
#include "client/database/snapshot_read.h"

namespace firn::client {
namespace {

using std::chrono::milliseconds;

constexpr std::chrono::seconds kRoutesLifetime{30};
constexpr milliseconds kCloseLinger{500};
// Enough to write the release of a snapshot that outlived Close to its socket.
constexpr milliseconds kFinalLinger{10};

ClientOptions ClientOptionsOf(const LinkSetup& setup) {
  return {.endpoints = setup.url.endpoints,
          .timeout = setup.url.timeout,
          .tls = setup.tls,
          .reload_tls = setup.reload_tls,
          .token = setup.url.token,
          .log_in = LoginOf(setup.url),
          .read_routes = RoutesReaderOf(setup.url)};
}

// Nothing depends on the answer, so Close need not wait for it. But a proxy or a follower may drop
// the request of a client that has left.
CallSpec CloseSessionCall(RetryLoop& loop, std::uint64_t session) {
  CallSpec spec = SpecOf(kCloseSessionMethod, EncodeCloseSession(session));
  spec.send = [&loop](OutgoingRequest outgoing, std::function<void(Attempt)> done) {
    outgoing.ends_when_sent = loop.is_at_leader();
    loop.transport().Send(std::move(outgoing), std::move(done));
  };
  return spec;
}

}  // namespace

ClusterLink::ClusterLink(LinkSetup setup, const Routes& routes)
    : setup_(std::move(setup)),
      dependencies_(setup_.make_dependencies(ClientOptionsOf(setup_))),
      loop_(ClientOptionsOf(setup_), dependencies_) {
  loop_.SetRoutes(routes);
}

ClusterLink::~ClusterLink() {
  leases_.Stop();
  leases_.Flush();
  background_.Linger(kFinalLinger);
  loop_.Close();
}

Result<Routes> ClusterLink::Connect() {
  FIRN_TRY_ASSIGN(Routes routes,
                  OpenCluster(loop_, setup_.url, dependencies_, setup_.is_interrupted));
  if (routes.cluster_id != 0) {  // Otherwise the node has not joined yet.
    routes_expire_at_ = dependencies_.clock->Now() + kRoutesLifetime;
  }
  return routes;
}

void ClusterLink::RefreshRoutesIfDue(std::chrono::nanoseconds now) {
  std::chrono::nanoseconds due = routes_expire_at_.load(std::memory_order_relaxed);
  if (now < due || !routes_expire_at_.compare_exchange_strong(due, now + kRoutesLifetime)) {
    return;
  }
  loop_.Start(SpecOf(kStatusMethod, ""), [this](const Reply<Answer>& answer) {
    if (!answer) {
      return;
    }
    if (const auto status = DecodeStatus(answer->response); status && !status->members.empty()) {
      loop_.SetRoutes(RoutesOf(setup_.url, answer->endpoint, *status));
      loop_.Survey();
    }
  });
}

Result<ClusterLink::Answer> ClusterLink::Call(const MethodInfo& method, Encoder encode) {
  const std::chrono::nanoseconds start = dependencies_.clock->Now();
  FIRN_TRY(outage_.Admit(start));
  const auto errors = std::make_shared<CallErrors>(method.retry != RetryPolicy::kAlways);
  CallSpec spec = CurrentDataSpec(method);
  spec.encode = std::move(encode);
  spec.is_interrupted = setup_.is_interrupted;
  spec.review = [this, errors, overdue_at = outage_.OverdueAt(start)](const Attempt& attempt,
                                                                      Diagnosis& diagnosis) {
    errors->Review(attempt, diagnosis);
    if (clock().Now() >= overdue_at) {
      ReviewOverdue(attempt, diagnosis);
    }
  };
  return FinishCall(loop_.Await(std::move(spec)), *errors, start);
}

RetryLoop::Handle ClusterLink::Start(CallSpec spec, std::function<void(Result<Answer>)> done) {
  const auto errors = std::make_shared<CallErrors>(spec.method.retry != RetryPolicy::kAlways);
  spec.review = std::bind_front(&CallErrors::Review, errors);
  return loop_.Start(std::move(spec), [this, errors, start = clock().Now(),
                                       done = std::move(done)](Reply<Answer> answer) {
    done(FinishCall(std::move(answer), *errors, start));
  });
}

OperationPtr ClusterLink::NewOperation(Operation::Request request,
                                       std::function<void(Result<Answer>)> done) {
  const std::chrono::nanoseconds now = dependencies_.clock->Now();
  request.overdue_at = outage_.OverdueAt(now);
  return std::make_shared<Operation>(loop_, std::move(request), now, std::move(done));
}

void ClusterLink::Submit(const OperationPtr& operation) {
  if (const Result<void> admitted = outage_.Admit(operation->began_at()); !admitted) {
    return operation->End(admitted.error());
  }
  if (operation->request().snapshot_member.empty()) {
    return queue_.Submit(operation);
  }
  const SnapshotRead::Setup setup{loop_, *dependencies_.clock, outage_, setup_.url.timeout};
  std::make_shared<SnapshotRead>(setup, operation)->Start();
}

Result<WriteOutcome> ClusterLink::Settle(const WriteId& id) {
  const Result<void> admitted = outage_.Admit(dependencies_.clock->Now());
  const Reply<WriteOutcome> outcome = admitted ? loop_.Settle(id, {}, setup_.is_interrupted)
                                               : StillUnknown(id, admitted.error().context);
  if (!outcome) {
    return CallErrors(false).ErrorOf(outcome.error());
  }
  return *outcome;
}

Result<ClusterLink::Answer> ClusterLink::FinishCall(Reply<Answer> answer, const CallErrors& errors,
                                                    std::chrono::nanoseconds start) {
  const std::chrono::nanoseconds now = dependencies_.clock->Now();
  const bool is_unanswered = !answer && !RefusesOnlySome(answer.error().cause) &&
                             (answer.error().kind == FailureKind::kUnavailable ||
                              answer.error().kind == FailureKind::kUnknownOutcome);
  is_unanswered ? outage_.NoteNoAnswer(start) : outage_.NoteAnswer(now);
  if (!answer) {
    const bool was_drained = is_closed_ && answer.error().kind == FailureKind::kUnavailable;
    return was_drained ? ClosedError() : errors.ErrorOf(answer.error());
  }
  RefreshRoutesIfDue(now);
  return std::move(*answer);
}

void ClusterLink::Close() {
  is_closed_ = true;
  const milliseconds limit = std::min(kCloseLinger, setup_.url.timeout);
  const std::chrono::nanoseconds deadline = dependencies_.clock->Now() + limit;
  queue_.Flush();
  leases_.Flush();  // A write may be waiting for one of these holds.
  for (const std::uint64_t session : loop_.Drain(limit)) {
    background_.Start(CloseSessionCall(loop_, session));
  }
  if (loop_.unknown_writes().has_unsettled()) {  // The linger then covers their fences.
    CallSpec after_fences = SpecOf(kStatusMethod, "");
    after_fences.uses_current_data = true;
    background_.Start(std::move(after_fences));
  }
  leases_.Flush();
  background_.Linger(std::max(
      kFinalLinger, std::chrono::floor<milliseconds>(deadline - dependencies_.clock->Now())));
}

}  // namespace firn::client
