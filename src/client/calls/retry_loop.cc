// SPDX-License-Identifier: Apache-2.0
//
// A call is kept alive by its pending callback in Sessions, Tokens, Transport or Alarms. Only one
// is outstanding at a time, so its members need no lock.
#include "client/calls/retry_loop.h"

#include <algorithm>
#include <atomic>
#include <protozero/pbf_reader.hpp>
#include <utility>

#include "base/backoff.h"
#include "base/random.h"
#include "client/calls/failure.h"
#include "client/calls/metadata.h"
#include "client/calls/retry_policy.h"

namespace firn::client {

namespace {

using std::chrono::milliseconds;

// Maximum leader redirects without backoff, since two nodes may redirect to each other.
constexpr int kImmediateRedirectsMax = 3;
// For about the length of an election, backoff is capped so that the new leader is found quickly.
constexpr milliseconds kElectionTime{1'500};
constexpr milliseconds kElectionWaitMax{100};
// Every Nth attempt allows forwarding, in case this client cannot reach the leader. Direct attempts
// find a new leader sooner than a node that is still waiting for the old one.
constexpr int kForwardInterval = 4;
// The attempt timeout is extended by the request's transfer time at 8 Mbit/s.
constexpr std::size_t kBytesPerMillisecond = 1'000;
constexpr int kDoublingsMax = 10;
// Behind a hold, the leader answers at once if it has no room for the request. Such a request is
// resent at an interval that grows with its size, but soon enough to keep its place.
constexpr milliseconds kHeldIntervalMin{50};
constexpr milliseconds kHeldIntervalMax{250};

// Returns the session of an OpenSessionResponse, or 0 if the message is malformed.
std::uint64_t ParseSession(const std::string& response) {
  try {
    protozero::pbf_reader message(response);
    return message.next(1, protozero::pbf_wire_type::varint) ? message.get_uint64() : 0;
  } catch (const protozero::exception&) {
    return 0;
  }
}

}  // namespace

class RetryLoop::Call : public std::enable_shared_from_this<Call> {
 public:
  Call(RetryLoop& retry_loop, CallSpec spec, Done done)
      : retry_loop_(retry_loop), spec_(std::move(spec)), done_(std::move(done)) {
    began_ = Now();
    deadline_ = began_ + timeout();
  }

  bool ends_at_drain() const { return spec_.ends_at_drain; }
  // Its position in `calls_`, which the loop's mutex guards.
  std::size_t index() const { return index_; }
  void set_index(std::size_t index) { index_ = index; }

  void Prepare() {
    if (is_cancelled_) {
      return Fail(FailureKind::kUnavailable, kInterrupted);
    }
    for (const auto& [name, value] : spec_.options.metadata) {
      if (const Result<void> valid = CheckMetadata(name, value); !valid) {
        return Fail(FailureKind::kInvalid, valid.error().context);
      }
    }
    if (retry_loop_.tokens_.can_log_in() && !spec_.method.is_public) {
      token_ = retry_loop_.tokens_.current();
      if (token_ == nullptr) {
        return LogIn();
      }
    }
    const bool needs_id =
        retry_loop_.options_.has_request_ids && spec_.method.retry == RetryPolicy::kWithRequestId;
    if (!needs_id || tag_.session != 0) {
      return Send();
    }
    Sessions& sessions = retry_loop_.SessionsAt(spec_.options.endpoint);
    Park();
    sessions.Take([self = shared_from_this(), &sessions](const Reply<RequestTag>& tag) {
      if (self->Unpark()) {
        return self->OnRequestId(tag);
      }
      if (tag) {
        sessions.Return(*tag);
      }
      self->retry_loop_.OnCallFinished(*self);
    });
  }

  // Runs a call that has no callback.
  Reply<Answer> Await() {
    Transport& transport = retry_loop_.transport();
    if (!transport.Await(waiter_, [this] { Prepare(); }, spec_.is_interrupted)) {
      transport.Await(waiter_, [this] { Cancel(); }, nullptr);
    }
    return std::move(reply_);
  }

  // Ends the call promptly. Thread-safe.
  void Cancel() {
    retry_loop_.transport().Cancel(is_cancelled_);
    DeliverIfCancelled();
  }

 private:
  // A call is parked while it waits for an id, a token or an alarm. The thread that unparks it
  // continues it. After a cancellation, the late callback only tells the loop that the call has
  // finished.
  void Park() {
    is_parked_ = true;
    DeliverIfCancelled();
  }
  bool Unpark() { return is_parked_.exchange(false); }
  void DeliverIfCancelled() {
    if (is_cancelled_ && Unpark()) {
      Deliver(FailureOf(FailureKind::kUnavailable, kInterrupted));
    }
  }

  std::chrono::nanoseconds Now() const { return retry_loop_.deps_.clock->Now(); }
  milliseconds timeout() const {
    return spec_.options.timeout.count() > 0 ? spec_.options.timeout : retry_loop_.options_.timeout;
  }
  milliseconds Remaining() const {
    return std::chrono::duration_cast<milliseconds>(deadline_ - Now());
  }

  // Returns the next attempt's timeout. The link may be slower than assumed, so the timeout doubles
  // after each expiry, and covers all remaining time if the response had started to arrive.
  // Forwarded attempts start with a short timeout, because the node may be waiting for a dead
  // leader.
  milliseconds AttemptTime() const {
    const milliseconds remaining = Remaining();
    if (spec_.method.is_slow || answer_is_slow_) {
      return remaining;
    }
    const bool is_brief = may_forward_ && MayRetry();
    const milliseconds time =
        retry_loop_.options_.attempt_timeout / (is_brief ? 4 : 1) + TransferTime();
    const int doublings = is_brief ? attempts_ / kForwardInterval - 1 : timeouts_;
    return std::min(remaining, std::max(spec_.attempt_time_min,
                                        time * (1 << std::min(doublings, kDoublingsMax))));
  }

  milliseconds TransferTime() const { return milliseconds(request_.size() / kBytesPerMillisecond); }
  bool MayRetry() const { return spec_.method.retry == RetryPolicy::kAlways || tag_.session != 0; }

  void LogIn() {
    const milliseconds remaining = Remaining();
    if (remaining.count() <= 0) {
      return TimeOut();
    }
    Park();
    retry_loop_.tokens_.Take(
        remaining, [self = shared_from_this()](const Reply<Tokens::Token>& token) {
          if (!self->Unpark()) {
            return self->retry_loop_.OnCallFinished(*self);
          }
          token ? self->Prepare() : self->OnPreparationFailed("cannot log in: ", token.error());
        });
  }

  void OnRequestId(const Reply<RequestTag>& tag) {
    if (tag) {
      tag_ = *tag;
      request_.clear();
      return Send();
    }
    OnPreparationFailed("cannot open a session: ", tag.error());
  }

  void OnPreparationFailed(const char* step, const Failure& failure) {
    last_error_ = step + failure.context;
    if (failure.kind != FailureKind::kUnavailable) {
      return Fail(failure.kind, last_error_);
    }
    if (retry_loop_.AllUnreachable(spec_.options.endpoint)) {
      return TimeOut();
    }
    AwaitLeader();
  }

  void Send() {
    if (retry_loop_.is_closing()) {
      return Fail(FailureKind::kClosed, "the client was closed");
    }
    if (Remaining().count() <= 0) {
      return TimeOut();
    }
    if (request_.empty()) {
      request_ = spec_.encode(tag_);
    }
    OutgoingRequest outgoing{
        .path = spec_.method.path, .endpoint = spec_.options.endpoint, .request = request_};
    outgoing.is_cancelled = &is_cancelled_;
    outgoing.metadata = spec_.options.metadata;
    if (token_ != nullptr && !token_->empty()) {
      outgoing.metadata.emplace_back("token", *token_);
    }
    sent_at_ = Now();
    may_forward_ = ++attempts_ % kForwardInterval == 0;
    outgoing.may_forward = may_forward_;
    if (outgoing.endpoint.empty()) {
      const MutexLock lock(retry_loop_.mutex_);
      outgoing.endpoint = retry_loop_.endpoints_.Next();
      outgoing.may_forward = may_forward_ || retry_loop_.forwarding_.IsOn(sent_at_);
    }
    outgoing.timeout = AttemptTime();
    endpoint_ = outgoing.endpoint;
    auto done = [self = shared_from_this()](Attempt attempt) {
      self->OnAttemptDone(std::move(attempt));
    };
    if (spec_.send) {
      return spec_.send(std::move(outgoing), std::move(done));
    }
    retry_loop_.deps_.transport->Send(std::move(outgoing), std::move(done));
  }

  void OnAttemptDone(Attempt attempt) {
    if (!attempt.endpoint.empty()) {
      endpoint_ = attempt.endpoint;
    }
    RecordAttempt(attempt);
    if (attempt.code == rpc::RpcCode::kOk) {
      if (spec_.options.endpoint.empty()) {
        const MutexLock lock(retry_loop_.mutex_);
        retry_loop_.endpoints_.OnSuccess(endpoint_);
      }
      return Finish(Answer{.response = std::move(attempt.response), .endpoint = endpoint_});
    }
    const Diagnosis diagnosis = Review(attempt);
    Describe(attempt, diagnosis);
    // A conflict is the result of the request's id, so no earlier attempt was applied either.
    maybe_applied_ =
        (maybe_applied_ || diagnosis.maybe_applied) && diagnosis.kind != FailureKind::kConflict;
    if (diagnosis.remedy == Remedy::kGiveUp) {
      return Fail(diagnosis.kind, last_error_);
    }
    if (is_cancelled_) {
      return Fail(FailureKind::kUnavailable, kInterrupted);
    }
    if (maybe_applied_ && !MayRetry()) {
      return Fail(FailureKind::kUnknownOutcome, last_error_);
    }
    if (!attempt.was_sent && retry_loop_.AllUnreachable(spec_.options.endpoint)) {
      return TimeOut();
    }
    ApplyRemedy(diagnosis.remedy, attempt.detail);
  }

  Diagnosis Review(const Attempt& attempt) const {
    Diagnosis diagnosis = Diagnose(attempt);
    if (attempt.code == rpc::RpcCode::kUnauthenticated && token_ != nullptr) {
      diagnosis.remedy = Remedy::kRenewToken;
    } else if (spec_.waits_for_holds && diagnosis.remedy == Remedy::kRetrySameNode &&
               HasCause(attempt.text, WireCause::kKeysHeld)) {
      diagnosis.remedy = Remedy::kKeepPlace;
    }
    if (spec_.review && !is_cancelled_) {
      spec_.review(attempt, diagnosis);
    }
    return diagnosis;
  }

  // Keeps a node's reason for pushing back (overload, full disk) in the error text, even if a later
  // attempt gets no response.
  void Describe(const Attempt& attempt, const Diagnosis& diagnosis) {
    last_error_ = endpoint_ + ": " + attempt.text;
    if (HasCause(attempt.text, WireCause::kUnknownDatabaseMethod)) {
      last_error_ += "; upgrade this member to use keyspaces, expiry and changes";
    }
    if (attempt.detail.reason == Reason::kUnspecified) {
      last_error_ += overload_reason_.empty() ? "" : "; previous error: " + overload_reason_;
    } else {
      overload_reason_ = diagnosis.remedy == Remedy::kRetrySameNode ? last_error_ : "";
    }
  }

  // Records the attempt's timeout and reachability information.
  void RecordAttempt(const Attempt& attempt) {
    const bool timed_out = attempt.code == rpc::RpcCode::kDeadlineExceeded;
    timeouts_ += timed_out && !may_forward_ ? 1 : 0;
    answer_is_slow_ = timed_out && attempt.has_begun;
    const MutexLock lock(retry_loop_.mutex_);
    retry_loop_.forwarding_.OnAttempt(endpoint_, attempt.was_sent, sent_at_);
    if (attempt.was_sent) {
      retry_loop_.endpoints_.MarkReachable();
    } else {
      retry_loop_.endpoints_.MarkUnreachable(endpoint_, Now());
    }
  }

  void ApplyRemedy(Remedy remedy, const ErrorDetail& detail) {
    switch (remedy) {
      case Remedy::kFollowRedirect: return FollowRedirect(detail.leader_address);
      case Remedy::kTryNextNode: return TryNextNode();
      case Remedy::kRenewSession: return RenewSession();
      case Remedy::kRenewToken: return RenewToken();
      case Remedy::kKeepPlace: return KeepPlace();
      case Remedy::kRetrySameNode:
      case Remedy::kGiveUp: break;
    }
    // Cap the hint: waiting for hours amounts to never retrying.
    Wait(milliseconds(std::min<std::uint64_t>(detail.retry_after_ms, 60'000)));
  }

  void FollowRedirect(const std::string& leader) {
    if (!spec_.options.endpoint.empty()) {
      return Fail(FailureKind::kRefused, last_error_);
    }
    {
      const MutexLock lock(retry_loop_.mutex_);
      retry_loop_.forwarding_.OnRedirect(leader, Now());
      retry_loop_.endpoints_.SetLeader(retry_loop_.forwarding_.IsOn(Now()) ? endpoint_ : leader);
    }
    if (leader != endpoint_ && immediate_redirects_++ < kImmediateRedirectsMax) {
      return Send();
    }
    AwaitLeader();
  }

  void TryNextNode() {
    retry_loop_.Avoid(endpoint_);
    AwaitLeader();
  }

  void AwaitLeader() {
    ExponentialBackoff limits = retry_loop_.options_.back_off;
    if (Now() - began_ < kElectionTime) {
      limits.last = std::min(limits.last, kElectionWaitMax);
    }
    Wait(milliseconds(0), limits);
  }

  void RenewSession() {
    retry_loop_.SessionsAt(spec_.options.endpoint).Expired(tag_.session);
    if (maybe_applied_ || tag_.session == 0) {
      return Fail(FailureKind::kUnknownOutcome, last_error_);
    }
    tag_ = {};
    PrepareAgain();
  }

  void RenewToken() {
    retry_loop_.tokens_.Expired(token_);
    PrepareAgain();
  }

  void KeepPlace() {
    const std::chrono::nanoseconds now = Now();
    began_ =
        std::max(now, sent_at_ + std::clamp(TransferTime(), kHeldIntervalMin, kHeldIntervalMax));
    deadline_ = began_ + timeout();
    attempts_ = 0;  // A brief attempt would end before the leader answers.
    waits_ = 0;
    began_ == now ? Prepare() : Wait(std::chrono::ceil<milliseconds>(began_ - now));
  }

  void PrepareAgain() {
    if (renewals_++ == 0) {
      return Prepare();
    }
    Wait(milliseconds(0));
  }

  // Schedules the next attempt after a backoff of at least `least`.
  void Wait(milliseconds least) { Wait(least, retry_loop_.options_.back_off); }
  void Wait(milliseconds least, const ExponentialBackoff& limits) {
    immediate_redirects_ = 0;
    milliseconds wait = least;
    bool is_closing = false;
    {
      const MutexLock lock(retry_loop_.mutex_);
      wait += FullJitter(limits.Delay(waits_++), retry_loop_.random_);
      is_closing = retry_loop_.is_closing_;
    }
    if (is_closing) {
      return Fail(FailureKind::kClosed, last_error_);
    }
    if (wait >= Remaining()) {
      return TimeOut();
    }
    Park();
    retry_loop_.deps_.alarms->After(wait, [self = shared_from_this()] {
      if (self->Unpark()) {
        return self->Prepare();
      }
      self->retry_loop_.OnCallFinished(*self);
    });
  }

  void TimeOut() {
    Fail(FailureKind::kUnavailable, last_error_.empty() ? "deadline exceeded" : last_error_);
  }

  // An earlier attempt may have been applied, regardless of how the last one failed.
  Failure FailureOf(FailureKind kind, const std::string& context) const {
    const bool implies_not_applied = kind != FailureKind::kServer && kind != FailureKind::kClosed;
    const bool is_unknown =
        maybe_applied_ && spec_.method.retry != RetryPolicy::kAlways && implies_not_applied;
    return {is_unknown ? FailureKind::kUnknownOutcome : kind, context};
  }

  void Fail(FailureKind kind, const std::string& context) { Finish(FailureOf(kind, context)); }

  void Finish(Reply<Answer> reply) {
    Deliver(std::move(reply));
    retry_loop_.OnCallFinished(*this);
  }

  void Deliver(Reply<Answer> reply) {
    if (tag_.session != 0) {
      retry_loop_.SessionsAt(spec_.options.endpoint).Return(tag_);
    }
    if (done_) {
      return done_(std::move(reply));
    }
    reply_ = std::move(reply);
    retry_loop_.transport().Notify(waiter_);
  }

  RetryLoop& retry_loop_;  // Outlives every call.
  const CallSpec spec_;
  const Done done_;  // If null, Await returns the reply.
  Waiter waiter_;
  Reply<Answer> reply_{Answer()};
  CancelFlag is_cancelled_{false};
  std::atomic<bool> is_parked_{false};
  std::chrono::nanoseconds began_{0};
  std::chrono::nanoseconds deadline_{0};
  std::chrono::nanoseconds sent_at_{0};
  std::size_t index_ = 0;
  Tokens::Token token_;
  RequestTag tag_;
  std::string request_;
  std::string endpoint_;         // Target of the last attempt.
  std::string last_error_;       // Error text of the last attempt.
  std::string overload_reason_;  // Set if the last reason a node gave was overload.
  bool maybe_applied_ = false;
  int attempts_ = 0;
  bool may_forward_ = false;  // Whether the last attempt allowed forwarding.
  int timeouts_ = 0;
  bool answer_is_slow_ = false;
  int immediate_redirects_ = 0;
  int renewals_ = 0;
  int waits_ = 0;
};

RetryLoop::RetryLoop(ClientOptions options, Dependencies dependencies, Tokens::LogIn log_in)
    : options_(std::move(options)),
      deps_(std::move(dependencies)),
      tokens_(std::move(log_in)),
      endpoints_(options_.endpoints),
      random_(deps_.seed) {}

RetryLoop::~RetryLoop() { Close(); }

void RetryLoop::Close() {
  {
    const MutexLock lock(mutex_);
    is_closing_ = true;
  }
  deps_.transport->CancelAll();
  deps_.alarms->CancelAll();
  const MutexLock lock(mutex_);
  while (!calls_.empty()) {
    call_ended_.Wait(mutex_);
  }
}

std::shared_ptr<RetryLoop::Call> RetryLoop::NewCall(CallSpec spec, Done done) {
  auto call = std::make_shared<Call>(*this, std::move(spec), std::move(done));
  {
    const MutexLock lock(mutex_);
    call->set_index(calls_.size());
    calls_.push_back(call.get());
    if (!is_drained_ || !call->ends_at_drain()) {
      return call;
    }
  }
  call->Cancel();
  return call;
}

std::vector<std::uint64_t> RetryLoop::Drain() {
  std::vector<std::shared_ptr<Call>> ending;
  {
    const MutexLock lock(mutex_);
    is_drained_ = true;
    for (Call* call : calls_) {
      if (call->ends_at_drain()) {
        ending.push_back(call->shared_from_this());
      }
    }
  }
  for (const std::shared_ptr<Call>& call : ending) {
    call->Cancel();
  }
  return SessionsAt("").Detach();
}

void RetryLoop::SetRoutes(const Routes& routes) {
  const MutexLock lock(mutex_);
  endpoints_.SetAddresses(routes.endpoints);
  if (!routes.leader.empty()) {
    endpoints_.SetLeader(routes.leader);
  }
  forwarding_.Force(!routes.follows_redirects);
}

void RetryLoop::Avoid(const std::string& endpoint) {
  const MutexLock lock(mutex_);
  endpoints_.OnFailure(endpoint);
}

void RetryLoop::Start(CallSpec spec, Done done) {
  NewCall(std::move(spec), std::move(done))->Prepare();
}

Reply<RetryLoop::Answer> RetryLoop::Await(CallSpec spec) {
  return NewCall(std::move(spec), nullptr)->Await();
}

// Uses a single attempt's timeout, so that a write with a short deadline is not stuck behind one
// with a long deadline. Each write retries on its own.
void RetryLoop::OpenSession(const std::string& endpoint) {
  CallSpec spec{.method = {.path = "/firn.v1.KVService/OpenSession"},
                .encode = [](const RequestTag&) { return std::string(); },
                .options = {.timeout = options_.attempt_timeout, .endpoint = endpoint}};
  Start(std::move(spec), [&sessions = SessionsAt(endpoint)](const Reply<Answer>& reply) {
    if (!reply) {
      return sessions.Opened(reply.error());
    }
    const std::uint64_t session = ParseSession(reply->response);
    if (session == 0) {
      return sessions.Opened(
          Failure{FailureKind::kServer, reply->endpoint + ": malformed OpenSession response"});
    }
    sessions.Opened(session);
  });
}

Sessions& RetryLoop::SessionsAt(const std::string& endpoint) {
  const MutexLock lock(mutex_);
  std::unique_ptr<Sessions>& sessions = sessions_[endpoint];
  if (!sessions) {
    sessions = std::make_unique<Sessions>([this, endpoint] { OpenSession(endpoint); });
  }
  return *sessions;
}

bool RetryLoop::AllUnreachable(const std::string& endpoint) const {
  const MutexLock lock(mutex_);
  return options_.absence_timeout.count() > 0 &&
         endpoints_.UnreachableFor(endpoint, deps_.clock->Now()) >= options_.absence_timeout;
}

void RetryLoop::OnCallFinished(const Call& call) {
  const MutexLock lock(mutex_);
  calls_[call.index()] = calls_.back();
  calls_.back()->set_index(call.index());
  calls_.pop_back();
  call_ended_.NotifyAll();
}

bool RetryLoop::is_closing() const {
  const MutexLock lock(mutex_);
  return is_closing_;
}

std::string RetryLoop::leader() const {
  const MutexLock lock(mutex_);
  return endpoints_.leader();
}

}  // namespace firn::client
