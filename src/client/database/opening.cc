// SPDX-License-Identifier: Apache-2.0
//
// A status and an empty stale Read leave together, while probes dial the other addresses. If one
// member knows a leader and admits the Read, that is proof enough, and no quorum is asked. In any
// other case a linearizable Read decides, because that member may be behind or cut off.
#include "client/database/opening.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/database/call_specs.h"
#include "client/database/discovery.h"
#include "client/database/errors.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

// The calls own it, because an open that fails does not wait for them.
struct Opening {
  Waiter waiter;
  std::atomic<int> calls{2};
  Result<Routes> routes{Routes()};
  Reply<RetryLoop::Answer> read{RetryLoop::Answer()};
  bool was_read_sent = false;
};

// Before its SETTINGS, the peer may be any program, which must see no secret.
CallSpec FirstCall(RetryLoop& loop, const ClusterUrl& url, const MethodInfo& method,
                   std::string request) {
  CallSpec spec = SpecOf(method, std::move(request), {.timeout = url.open_timeout});
  spec.ends_at_drain = true;
  spec.send = [&loop, is_safe = url.has_tls || (url.user.empty() && url.token.empty())](
                  OutgoingRequest outgoing, std::function<void(Attempt)> done) {
    outgoing.may_precede_settings = is_safe;
    loop.transport().Send(std::move(outgoing), std::move(done));
  };
  return spec;
}

// A program that has asked to wait gives up only on what no start of a server can cure.
CallSpec StatusCall(RetryLoop& loop, const ClusterUrl& url) {
  CallSpec spec = FirstCall(loop, url, kStatusMethod, "");
  spec.review = [waits = url.open_timeout.count() > 0, has_tls = url.has_tls,
                 patience = GiveUpAfter{2 * static_cast<int>(url.endpoints.size())}](
                    const Attempt& attempt, Diagnosis& diagnosis) mutable {
    if (!waits ||
        ConnectErrorOf({diagnosis.kind, attempt.text}, has_tls).code != ErrorCode::kUnavailable) {
      patience(attempt, diagnosis);
    }
  };
  return spec;
}

Result<Routes> RoutesOfReply(const ClusterUrl& url, const Reply<RetryLoop::Answer>& answer) {
  if (!answer) {
    return ConnectErrorOf(answer.error(), url.has_tls);
  }
  FIRN_TRY_ASSIGN(const DecodedStatus status, FromMember(*answer, DecodeStatus(answer->response)));
  return RoutesOf(url, answer->endpoint, status);
}

void StartFirstCalls(RetryLoop& loop, const ClusterUrl& url,
                     const std::shared_ptr<Opening>& opening) {
  loop.Start(StatusCall(loop, url), [&loop, url, opening](const Reply<RetryLoop::Answer>& answer) {
    opening->routes = RoutesOfReply(url, answer);
    if (opening->routes) {
      loop.SetRoutes(*opening->routes);
      loop.Survey();
    }
    if (!opening->routes || --opening->calls == 0) {
      loop.transport().Notify(opening->waiter);
    }
  });
  CallSpec read = FirstCall(loop, url, kReadMethod, EncodeRead({}, {.is_stale = true}));
  read.review = [opening](const Attempt& attempt, Diagnosis& diagnosis) {
    if (attempt.was_sent) {
      opening->was_read_sent = true;
      diagnosis.remedy = Remedy::kGiveUp;
    }
  };
  loop.Start(std::move(read), [&loop, opening](Reply<RetryLoop::Answer> answer) {
    opening->read = std::move(answer);
    if (--opening->calls == 0) {
      loop.transport().Notify(opening->waiter);
    }
  });
  loop.Survey();
}

Result<void> ReadWithQuorum(RetryLoop& loop, std::chrono::milliseconds timeout,
                            InterruptCheck is_interrupted) {
  const auto errors = std::make_shared<CallErrors>(false);
  CallSpec spec = SpecOf({.path = kReadMethod.path, .is_local = true}, EncodeRead({}, {}),
                         {.timeout = timeout});
  spec.is_interrupted = is_interrupted;
  spec.review = std::bind_front(&CallErrors::Review, errors);
  const Reply<RetryLoop::Answer> answer = loop.Await(std::move(spec));
  return answer ? Result<void>() : errors->ErrorOf(answer.error());
}

// If the leader is about as far as the member that has answered, its probe returns in a moment.
// That moment saves the first write a round trip through a follower.
void AwaitLeadersProbe(RetryLoop& loop, const Dependencies& dependencies,
                       std::chrono::nanoseconds opening_time) {
  using std::chrono::milliseconds;
  const auto limit = std::chrono::floor<milliseconds>(
      std::min<std::chrono::nanoseconds>(opening_time / 4, kProbeInterval));
  const milliseconds step = std::max(limit / 8, milliseconds(1));
  for (milliseconds waited = step; waited <= limit && !loop.is_at_leader(); waited += step) {
    Waiter waiter;
    const auto wake = [&] { loop.transport().Notify(waiter); };
    loop.transport().Await(waiter, [&] { dependencies.alarms->After(step, wake); }, nullptr);
  }
}

}  // namespace

Result<Routes> OpenCluster(RetryLoop& loop, const ClusterUrl& url, const Dependencies& dependencies,
                           InterruptCheck is_interrupted) {
  using std::chrono::milliseconds;
  const Clock& clock = *dependencies.clock;
  const std::chrono::nanoseconds began = clock.Now();
  const auto opening = std::make_shared<Opening>();
  if (!loop.transport().Await(
          opening->waiter, [&] { StartFirstCalls(loop, url, opening); }, is_interrupted)) {
    return Error{ErrorCode::kUnavailable, kInterrupted};
  }
  FIRN_TRY(opening->routes);
  const Reply<RetryLoop::Answer>& read = opening->read;
  if (!read && !opening->was_read_sent) {  // The login has failed, or the time is up.
    return CallErrors(false).ErrorOf(read.error());
  }
  if (!read || read->endpoint != opening->routes->source || opening->routes->leader_id == 0) {
    const milliseconds left = std::max(
        std::chrono::floor<milliseconds>(began + url.open_timeout - clock.Now()), milliseconds(1));
    FIRN_TRY(
        ReadWithQuorum(loop, url.open_timeout.count() > 0 ? left : url.timeout, is_interrupted));
  } else if (opening->routes->is_direct && url.endpoints.size() > 1) {
    AwaitLeadersProbe(loop, dependencies, clock.Now() - began);
  }
  return opening->routes;
}

}  // namespace firn::client
