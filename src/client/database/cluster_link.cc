// SPDX-License-Identifier: Apache-2.0
#include "client/database/cluster_link.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/check.h"
#include "client/database/call_specs.h"
#include "client/database/discovery.h"
#include "client/database/errors.h"
#include "client/database/group_call.h"
#include "client/database/login.h"
#include "client/database/opening.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

using std::chrono::milliseconds;

constexpr std::chrono::seconds kRoutesLifetime{30};
constexpr milliseconds kCloseLinger{500};
// Enough to write the release of a snapshot that outlived Close to its socket.
constexpr milliseconds kFinalLinger{10};
// A snapshot's member that has not answered by then must show that it is alive.
constexpr milliseconds kSuspicionTime{2'000};

ClientOptions ClientOptionsOf(const LinkSetup& setup) {
  return {.endpoints = setup.url.endpoints,
          .timeout = setup.url.timeout,
          .tls = setup.tls,
          .reload_tls = setup.reload_tls,
          .token = setup.url.token,
          .log_in = LoginOf(setup.url),
          .read_routes = RoutesReaderOf(setup.url)};
}

bool HasTimedOut(const Result<ClusterLink::Answer>& answer) {
  return !answer && answer.error().code == ErrorCode::kUnavailable &&
         answer.error().context != kInterrupted;
}

Error MemberLost(const std::string& cause) {
  return {ErrorCode::kSnapshotLost,
          "the snapshot's member has failed: " + cause + "; start again with a new snapshot"};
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

Result<ClusterLink::Answer> ClusterLink::Call(const MethodInfo& method, Encoder encode,
                                              std::chrono::nanoseconds time_spent) {
  const std::chrono::nanoseconds start = dependencies_.clock->Now();
  FIRN_TRY(outage_.Admit(start));
  CallErrors errors(method.retry != RetryPolicy::kAlways);
  const auto review = [&errors](const Attempt& attempt, Diagnosis& diagnosis) {
    errors.Review(attempt, diagnosis);
  };
  Reply<Answer> answer = loop_.Await({.method = method,
                                      .encode = std::move(encode),
                                      .is_interrupted = setup_.is_interrupted,
                                      .review = review,
                                      .waits_for_holds = true,
                                      .ends_at_drain = true,
                                      .uses_current_data = true,
                                      .time_spent = time_spent});
  return FinishCall(std::move(answer), errors, start - time_spent);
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

CallGrouper::Setup ClusterLink::GrouperSetup(bool is_write) {
  return {.dependencies = dependencies_,
          .is_interrupted = setup_.is_interrupted,
          .is_write = is_write,
          .unknown_writes = loop_.unknown_writes(),
          .start = std::bind_front(&ClusterLink::StartGroup, this, is_write)};
}

void ClusterLink::StartGroup(bool is_write, std::string parts, std::shared_ptr<GroupTicket> ticket,
                             CallGrouper::Done done) {
  const auto call = std::make_shared<GroupCall>(is_write, std::move(parts), std::move(ticket));
  const std::chrono::nanoseconds start = dependencies_.clock->Now();
  auto finish = [this, call, start, done = std::move(done)](Reply<Answer> answer) {
    if (!answer && call->ShouldSplit(answer.error())) {
      return done({});
    }
    done(call->ReplyOf(FinishCall(std::move(answer), call->errors(), start)));
  };
  loop_.Start(call->Spec(loop_), std::move(finish));
}

Result<ClusterLink::Answer> ClusterLink::FinishCall(Reply<Answer> answer, const CallErrors& errors,
                                                    std::chrono::nanoseconds start) {
  const std::chrono::nanoseconds now = dependencies_.clock->Now();
  const bool is_unanswered = !answer && (answer.error().kind == FailureKind::kUnavailable ||
                                         answer.error().kind == FailureKind::kUnknownOutcome);
  is_unanswered ? outage_.NoteNoAnswer(start) : outage_.NoteAnswer(now);
  if (!answer) {
    const bool was_drained = is_closed_ && answer.error().kind == FailureKind::kUnavailable;
    return was_drained ? ClosedError() : errors.ErrorOf(answer.error());
  }
  RefreshRoutesIfDue(now);
  return std::move(*answer);
}

// A member that is dead gives kSnapshotLost, and one that is silent kUnavailable.
Result<ClusterLink::Answer> ClusterLink::TryMember(CallSpec spec, milliseconds transfer_timeout) {
  struct {
    CallErrors errors{false};
    GiveUpAfter patience{};
  } state;
  spec.method.is_slow = true;
  spec.transfer_timeout = transfer_timeout;
  spec.options.timeout = std::max(spec.options.timeout, milliseconds(1));
  spec.is_interrupted = setup_.is_interrupted;
  spec.review = [&state](const Attempt& attempt, Diagnosis& diagnosis) {
    state.errors.Review(attempt, diagnosis);
    state.patience(attempt, diagnosis);
  };
  Reply<Answer> answer = loop_.Await(std::move(spec));
  if (!answer) {
    return state.patience.failures == state.patience.limit ? MemberLost(answer.error().context)
                                                           : state.errors.ErrorOf(answer.error());
  }
  outage_.NoteAnswer(dependencies_.clock->Now());
  return std::move(*answer);
}

// A call gives up before its deadline only if it has something better to try, which is a new
// snapshot on another member. Only a second, cheap request can tell a slow read from a hung member.
Result<ClusterLink::Answer> ClusterLink::ReadAt(const std::string& endpoint, const Encoder& encode,
                                                bool can_restart) {
  const std::chrono::nanoseconds start = dependencies_.clock->Now();
  FIRN_TRY(outage_.Admit(start));
  const auto read_within = [&](milliseconds timeout) {
    return CallSpec{.method = kReadMethod, .encode = encode, .options = {timeout, endpoint}};
  };
  const auto left = [this, deadline = start + setup_.url.timeout] {
    return std::chrono::floor<milliseconds>(deadline - dependencies_.clock->Now());
  };
  const milliseconds first = std::min(kSuspicionTime, setup_.url.timeout / 2);
  Result<Answer> answer = TryMember(read_within(first), setup_.url.timeout);
  if (!HasTimedOut(answer) || left() < first / 2) {
    return answer;
  }
  const bool is_alone = loop_.has_one_member();  // A new snapshot would wait for the same member.
  if (can_restart && !is_alone) {
    answer = TryMember(SpecOf(kStatusMethod, "", {first / 2, endpoint}), left());
    if (answer) {
      return TryMember(read_within(left()), {});
    }
  } else {
    answer = TryMember(read_within(left()), {});
  }
  if (HasTimedOut(answer)) {
    outage_.NoteNoAnswer(start);
    return is_alone ? answer.error() : MemberLost(answer.error().context);
  }
  return answer;
}

void ClusterLink::Close() {
  is_closed_ = true;
  const milliseconds limit = std::min(kCloseLinger, setup_.url.timeout);
  const std::chrono::nanoseconds deadline = dependencies_.clock->Now() + limit;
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
