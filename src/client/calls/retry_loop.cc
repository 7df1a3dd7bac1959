// SPDX-License-Identifier: Apache-2.0
//
// A call is kept alive by its pending callback in Sessions, Tokens, UnknownWrites, Transport or
// Alarms. Only one is outstanding at a time, so its members need no lock.
#include "client/calls/retry_loop.h"

#include <algorithm>
#include <atomic>
#include <protozero/pbf_reader.hpp>
#include <utility>

#include "base/backoff.h"
#include "base/random.h"
#include "base/text/hex.h"
#include "client/calls/cluster_search.h"
#include "client/calls/failure.h"
#include "client/calls/fence.h"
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
// The leader reports within this time that a request waits behind a hold.
constexpr milliseconds kHoldReportTime{1'750};
// A login or OpenSession with the same deadline as its waiter gets this long to report its error.
constexpr milliseconds kQueueGrace{20};
constexpr milliseconds kCancelTime{100};  // Usually enough for a cancelled call to end.
constexpr std::chrono::nanoseconds kNotQueued = std::chrono::nanoseconds::max();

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
  Call(RetryLoop& retry_loop, CallSpec&& spec, Done done)
      : retry_loop_(retry_loop), spec_(std::move(spec)), done_(std::move(done)) {
    began_ = Now() - spec_.time_spent;
    deadline_ = began_ + timeout();
  }

  bool ends_at_drain() const { return spec_.ends_at_drain; }
  bool is_write() const { return spec_.method.retry != RetryPolicy::kAlways; }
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
    if (!FollowCluster()) {
      return Fail(FailureKind::kUnavailable,
                  "another cluster has replaced the one that was called");
    }
    if (awaits_unknown_writes_ && retry_loop_.unknown_writes_.has_unsettled()) {
      return AwaitUnknownWrites();
    }
    awaits_unknown_writes_ = false;
    if (retry_loop_.tokens_.can_log_in()) {
      token_ = retry_loop_.tokens_.current();
      if (token_ == nullptr && !spec_.method.is_public) {
        return LogIn();
      }
    }
    const bool needs_id =
        retry_loop_.options_.has_request_ids && spec_.method.retry == RetryPolicy::kWithRequestId;
    if (!needs_id || tag_.session != 0) {
      return Send();
    }
    TakeRequestId();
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
    if (spec_.on_cancel) {
      spec_.on_cancel();
    }
    DeliverIfCancelled();
  }

  // Fails the call if it is queued beyond its deadline. Returns when to ask again. Thread-safe.
  std::chrono::nanoseconds ExpireIfQueued() {
    if (const std::chrono::nanoseconds until = queued_until_; Now() < until) {
      return until;
    }
    if (Unpark()) {
      Deliver(FailureOf(
          FailureKind::kUnavailable,
          last_error_.empty() ? "timed out waiting for a session or a login" : last_error_));
    }
    return kNotQueued;
  }

 private:
  // A call is parked while it waits for an id, a token, a fence or an alarm. The thread that
  // unparks it continues it. After a cancellation or an expiry, the late callback only tells the
  // loop that the call has finished.
  void Park() {
    is_parked_ = true;
    DeliverIfCancelled();
  }
  bool Unpark() {
    queued_until_ = kNotQueued;
    return is_parked_.exchange(false);
  }
  // Parks the call behind work that it shares with others, and that may outlast its deadline.
  // `enqueue` returns true if that work ends in time. This saves the alarm, and thus a thread.
  void Queue(const std::function<bool()>& enqueue) {
    if (Remaining().count() <= 0) {
      return TimeOut();
    }
    retry_loop_.BeginTask();
    const std::chrono::nanoseconds until = deadline_ + kQueueGrace;
    Park();
    queued_until_ = until;
    retry_loop_.EndTask(enqueue() ? kNotQueued : queued_until_.load());
  }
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
  milliseconds WantedAttemptTime() const {
    if (spec_.method.is_slow || answer_is_slow_) {
      return milliseconds::max();
    }
    const bool is_brief = may_forward_ && MayRetry();
    const milliseconds time =
        retry_loop_.options_.attempt_timeout / (is_brief ? 4 : 1) + TransferTime();
    const int doublings = is_brief ? attempts_ / kForwardInterval - 1 : timeouts_;
    return std::max(spec_.attempt_time_min, time * (1 << std::min(doublings, kDoublingsMax)));
  }

  // An attempt that can be repeated leaves time for the nodes that the call has not tried.
  milliseconds AttemptTime(milliseconds remaining) const {
    const milliseconds wanted = WantedAttemptTime();
    if (wanted < remaining || spec_.method.is_slow || !MayRetry() || !HasUntriedNode()) {
      return std::min(wanted, remaining);
    }
    const bool awaits_report = spec_.waits_for_holds && remaining > kHoldReportTime;
    return std::max(remaining / 2, awaits_report ? kHoldReportTime : milliseconds(1));
  }

  bool HasUntriedNode() const {
    const MutexLock lock(retry_loop_.mutex_);
    return spec_.options.endpoint.empty() &&
           std::ranges::any_of(retry_loop_.endpoints_.addresses(), [this](const std::string& each) {
             return each != endpoint_ && !tried_.contains(each);
           });
  }

  milliseconds TransferTime() const { return milliseconds(request_.size() / kBytesPerMillisecond); }
  bool MayRetry() const {
    return spec_.method.retry == RetryPolicy::kAlways ||
           spec_.method.retry == RetryPolicy::kRepeatable || tag_.session != 0;
  }

  Sessions& sessions() const { return retry_loop_.SessionsAt(cluster_id_, spec_.options.endpoint); }

  // Moves the call to the client's current cluster, if that is safe. A request id means nothing
  // there, and the backup that it was restored from may contain an earlier attempt.
  bool FollowCluster() {
    const std::uint64_t current = retry_loop_.cluster_id_;
    if (current == cluster_id_) {
      return true;
    }
    if (spec_.only_cluster || (maybe_applied_ && is_write())) {
      return false;
    }
    if (tag_.session != 0) {
      sessions().Return(std::exchange(tag_, {}));
    }
    cluster_id_ = current;
    search_ = {};
    return true;
  }

  bool IsUnrelated(const Attempt& attempt) const {
    return AreUnrelated(retry_loop_.origin_id_, attempt.detail.foreign_origin);
  }

  void SearchCluster(const Attempt& attempt) {
    const std::vector<std::string>& named = retry_loop_.options_.endpoints;
    // A timeout just before the deadline says nothing about the node.
    const bool was_cut_short =
        attempt.code != rpc::RpcCode::kUnavailable && Now() - sent_at_ < timeout() / 16;
    if (attempt.detail.foreign_cluster != 0) {
      if (search_.cluster_id() == 0) {
        tried_ = {endpoint_};  // A search visits each node anew.
      }
      const bool is_named = std::ranges::find(named, endpoint_) != named.end();
      search_.OnForeignNode(endpoint_, attempt.detail, is_named && !IsUnrelated(attempt));
    } else if (attempt.was_sent) {
      search_ = {};
    } else if (!was_cut_short) {
      search_.OnUnreachable(endpoint_);
    }
    const MutexLock lock(retry_loop_.mutex_);
    // After a drain, the old cluster's sessions are being closed.
    if (search_.NextOf(retry_loop_.endpoints_.addresses()) == nullptr &&
        retry_loop_.cluster_id_ == cluster_id_ && !retry_loop_.is_drained_) {
      retry_loop_.origin_id_ = search_.origin_id();
      retry_loop_.cluster_id_ = search_.cluster_id();
      retry_loop_.endpoints_.SetLeader(search_.address());
    }
  }

  void AwaitUnknownWrites() {
    static constexpr const char* kStep = "not sent, because an earlier write is not settled yet: ";
    if (last_error_.empty()) {
      last_error_ = std::string(kStep) + "timed out waiting for the cluster";
    }
    Queue([this] {
      retry_loop_.unknown_writes_.SettleAll([self = shared_from_this()](const Failure* failure) {
        if (!self->Unpark()) {
          return self->retry_loop_.OnCallFinished(*self);
        }
        if (failure != nullptr) {
          return self->OnPreparationFailed(kStep, *failure);
        }
        self->awaits_unknown_writes_ = false;
        self->last_error_.clear();
        self->Prepare();
      });
      return false;
    });
  }

  void LogIn() {
    Queue([this, remaining = Remaining()] {
      return retry_loop_.tokens_.Take(
          remaining, [self = shared_from_this()](const Reply<Tokens::Token>& token) {
            if (!self->Unpark()) {
              return self->retry_loop_.OnCallFinished(*self);
            }
            token ? self->Prepare() : self->OnPreparationFailed("cannot log in: ", token.error());
          });
    });
  }

  void TakeRequestId() {
    if (const std::optional<RequestTag> tag = sessions().TryTake()) {
      return OnRequestId(*tag);
    }
    Queue([this, has_full_time = Remaining() + kQueueGrace >= retry_loop_.options_.timeout] {
      const bool opens = sessions().Take([self = shared_from_this()](const Reply<RequestTag>& tag) {
        if (self->Unpark()) {
          return self->OnRequestId(tag);
        }
        if (tag) {
          self->sessions().Return(*tag);
        }
        self->retry_loop_.OnCallFinished(*self);
      });
      return opens && has_full_time;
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
    last_cause_ = failure.cause;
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
    if (request_.empty()) {
      request_ = spec_.encode(tag_);
    }
    sent_at_ = Now();
    const auto remaining = std::chrono::duration_cast<milliseconds>(deadline_ - sent_at_);
    if (remaining.count() <= 0) {
      return TimeOut();
    }
    OutgoingRequest outgoing{
        .path = spec_.method.path, .endpoint = spec_.options.endpoint, .request = request_};
    outgoing.is_cancelled = &is_cancelled_;
    outgoing.metadata = spec_.options.metadata;
    if (token_ != nullptr && !token_->empty()) {
      outgoing.metadata.emplace_back("token", *token_);
    }
    if (cluster_id_ != 0) {
      outgoing.metadata.emplace_back(kClusterMetadata, text::HexNumber(cluster_id_, 16));
    }
    may_forward_ = ++attempts_ % kForwardInterval == 0;
    outgoing.may_forward = may_forward_;
    if (outgoing.endpoint.empty()) {
      const MutexLock lock(retry_loop_.mutex_);
      const std::string* searched =
          search_.cluster_id() == 0 ? nullptr : search_.NextOf(retry_loop_.endpoints_.addresses());
      outgoing.endpoint = searched != nullptr ? *searched : retry_loop_.endpoints_.Next();
      outgoing.may_forward =
          may_forward_ || spec_.method.is_local || retry_loop_.forwarding_.IsOn(sent_at_);
    }
    endpoint_ = outgoing.endpoint;
    outgoing.timeout = AttemptTime(remaining);
    outgoing.timeout_max =
        remaining + std::max(spec_.transfer_timeout - timeout(), milliseconds(0));
    auto done = [self = shared_from_this()](Attempt&& attempt) {
      self->OnAttemptDone(std::move(attempt));
    };
    if (spec_.send) {
      return spec_.send(std::move(outgoing), std::move(done));
    }
    retry_loop_.deps_.transport->Send(std::move(outgoing), std::move(done));
  }

  void OnAttemptDone(Attempt&& attempt) {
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
    if (spec_.options.endpoint.empty() && !is_cancelled_) {
      tried_.insert(endpoint_);
      SearchCluster(attempt);
    }
    const Diagnosis diagnosis = Review(attempt);
    Describe(attempt, diagnosis);
    maybe_applied_ = (maybe_applied_ || diagnosis.maybe_applied) && !IsRejectionByLog(attempt);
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
               CauseOf(attempt) == rpc::Cause::kKeysHeld) {
      diagnosis.remedy = Remedy::kKeepPlace;
    }
    if (spec_.review && !is_cancelled_) {
      spec_.review(attempt, diagnosis);
    }
    return diagnosis;
  }

  // Keeps a node's reason for pushing back (overload, full disk), or for being passed over, in the
  // error text, even if a later attempt gets no response.
  void Describe(const Attempt& attempt, const Diagnosis& diagnosis) {
    last_error_ = endpoint_ + ": " + attempt.text;
    last_cause_ = CauseOf(attempt);
    if (PredatesDatabaseService(attempt)) {
      last_error_ += "; upgrade this member to use keyspaces, expiry and changes";
    }
    if (IsUnrelated(attempt)) {
      last_error_ = endpoint_ + ": this node belongs to cluster " +
                    text::HexNumber(attempt.detail.foreign_cluster, 16) +
                    ", which shares no data with this handle's cluster " +
                    text::HexNumber(cluster_id_, 16) +
                    "; check the address, or open the database again to use that cluster";
      lasting_reason_ = last_error_;
      lasting_cause_ = last_cause_;
    } else if (attempt.detail.reason == Reason::kUnspecified) {
      last_error_ += lasting_reason_.empty() ? "" : "; previous error: " + lasting_reason_;
      const bool is_unanswered =
          diagnosis.kind == FailureKind::kUnavailable &&
          (last_cause_ == rpc::Cause::kUnspecified || last_cause_ == rpc::Cause::kCancelled);
      last_cause_ = is_unanswered && !lasting_reason_.empty() ? lasting_cause_ : last_cause_;
    } else {
      lasting_reason_ = diagnosis.remedy == Remedy::kRetrySameNode ? last_error_ : "";
      lasting_cause_ = last_cause_;
    }
  }

  // Records the attempt's timeout and reachability information.
  void RecordAttempt(const Attempt& attempt) {
    const bool timed_out = attempt.code == rpc::RpcCode::kDeadlineExceeded;
    timeouts_ += timed_out && !may_forward_ ? 1 : 0;
    answer_is_slow_ = timed_out && attempt.has_begun;
    const MutexLock lock(retry_loop_.mutex_);
    retry_loop_.forwarding_.OnAttempt(
        endpoint_, attempt.was_sent && attempt.detail.foreign_cluster == 0, sent_at_);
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
    if (retry_loop_.cluster_id_ != cluster_id_) {
      return PrepareAgain();
    }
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
    sessions().Expired(tag_.session);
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
    const milliseconds retry_timeout = spec_.options.retry_timeout;
    if (wait >= Remaining() ||
        (retry_timeout.count() > 0 && Now() - began_ + wait >= retry_timeout)) {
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
    const bool is_unknown = maybe_applied_ && is_write() && implies_not_applied;
    return {is_unknown ? FailureKind::kUnknownOutcome : kind, context,
            context == last_error_ ? last_cause_ : rpc::Cause::kUnspecified};
  }

  void Fail(FailureKind kind, const std::string& context) { Finish(FailureOf(kind, context)); }

  void Finish(Reply<Answer>&& reply) {
    Deliver(std::move(reply));
    retry_loop_.OnCallFinished(*this);
  }

  // An unknown write keeps its id until it is settled, so that the session cannot forget it.
  void Deliver(Reply<Answer>&& reply) {
    if (tag_.session != 0 && !reply && maybe_applied_) {
      const WriteId id{cluster_id_, tag_.session, tag_.sequence,
                       spec_.has_commit_list ? std::optional(0U) : std::nullopt};
      reply =
          Failure{reply.error().kind, WithWriteId(reply.error().context, id), reply.error().cause};
      retry_loop_.unknown_writes_.Add(id, spec_.options.endpoint);
    } else if (tag_.session != 0) {
      sessions().Return(tag_);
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
  std::atomic<std::chrono::nanoseconds> queued_until_{kNotQueued};
  std::uint64_t cluster_id_ = spec_.only_cluster.value_or(retry_loop_.cluster_id_.load());
  ClusterSearch search_;
  std::set<std::string> tried_;
  std::chrono::nanoseconds began_{0};
  std::chrono::nanoseconds deadline_{0};
  std::chrono::nanoseconds sent_at_{0};
  std::size_t index_ = 0;
  Tokens::Token token_;
  RequestTag tag_;
  std::string request_;
  std::string endpoint_;                                  // Target of the last attempt.
  std::string last_error_;                                // Error text of the last attempt.
  std::string lasting_reason_;                            // See Describe.
  bool awaits_unknown_writes_ = spec_.uses_current_data;  // Only those that precede the call.
  rpc::Cause last_cause_ = rpc::Cause::kUnspecified;      // Of last_error_.
  rpc::Cause lasting_cause_ = rpc::Cause::kUnspecified;   // Of lasting_reason_.
  bool maybe_applied_ = false;
  int attempts_ = 0;
  bool may_forward_ = false;  // Whether the last attempt allowed forwarding.
  int timeouts_ = 0;
  bool answer_is_slow_ = false;
  int immediate_redirects_ = 0;
  int renewals_ = 0;
  int waits_ = 0;
};

RetryLoop::RetryLoop(ClientOptions options, Dependencies dependencies)
    : options_(std::move(options)),
      deps_(std::move(dependencies)),
      tokens_(options_.log_in ? std::bind_front(options_.log_in, std::ref(*this))
                              : Tokens::LogIn()),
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
  while (!calls_.empty() || tasks_ > 0) {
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

std::vector<std::shared_ptr<RetryLoop::Call>> RetryLoop::CallsInFlight() const {
  const MutexLock lock(mutex_);
  std::vector<std::shared_ptr<Call>> calls(calls_.size());
  std::ranges::transform(calls_, calls.begin(),
                         [](Call* call) { return call->shared_from_this(); });
  return calls;
}

std::vector<std::uint64_t> RetryLoop::Drain(milliseconds grace) {
  {
    const MutexLock lock(mutex_);
    is_drained_ = true;
    for (const Call* call : calls_) {
      if (call->ends_at_drain() && call->is_write()) {
        draining_writes_.insert(call);
      }
    }
    if (!draining_writes_.empty()) {
      writes_drained_.WaitFor(mutex_, grace);
    }
  }
  for (const std::shared_ptr<Call>& call : CallsInFlight()) {
    if (call->ends_at_drain()) {
      call->Cancel();
    }
  }
  {
    const MutexLock lock(mutex_);
    if (!draining_writes_.empty()) {  // A cancelled write is known to be unknown only once it ends.
      writes_drained_.WaitFor(mutex_, std::min(grace, kCancelTime));
    }
  }
  std::vector<std::uint64_t> sessions = SessionsAt(cluster_id_, "").Detach();
  std::erase_if(sessions, std::bind_front(&UnknownWrites::UsesSession, &unknown_writes_));
  return sessions;
}

void RetryLoop::StartFence(const WriteId& id, const std::string& endpoint) {
  const auto fence = std::make_shared<FenceCall>(id);
  CallSpec spec = fence->Spec(transport());
  spec.options.endpoint = endpoint;
  spec.only_cluster = id.cluster;
  Start(std::move(spec), [this, id, endpoint, fence](const Reply<Answer>& reply) {
    OnFenceEnded(id, endpoint, fence->OutcomeOf(reply ? nullptr : &reply.error()));
  });
}

void RetryLoop::OnFenceEnded(const WriteId& id, const std::string& endpoint,
                             Reply<Verdict> outcome) {
  // The write names its cluster, so the one that has replaced that cluster will never accept it.
  if (!outcome && id.cluster != cluster_id_) {
    outcome = Verdict{WriteOutcome::kForgotten};
  }
  if (outcome) {
    Sessions& sessions = SessionsAt(id.cluster, endpoint);
    outcome->outcome == WriteOutcome::kForgotten ? sessions.Expired(id.session)
                                                 : sessions.Return({id.session, id.sequence});
  }
  unknown_writes_.OnFenceEnded(id, outcome);
}

Reply<WriteOutcome> RetryLoop::Settle(const WriteId& id, CallOptions options,
                                      InterruptCheck is_interrupted) {
  const std::optional<std::string> own_endpoint = unknown_writes_.FindUnsettled(id);
  if (const std::optional<WriteOutcome> known = unknown_writes_.FindOutcome(id)) {
    return *known;
  }
  const std::uint64_t cluster = own_endpoint ? id.cluster : cluster_id_.load();
  if (id.cluster != 0 && id.cluster != cluster) {
    return Failure{FailureKind::kInvalid,
                   "the write went to cluster " + text::HexNumber(id.cluster, 16) +
                       ", but this is cluster " + text::HexNumber(cluster, 16) +
                       ": check the address; after a restore, read to find out whether it is here"};
  }
  FenceCall fence(id);
  CallSpec spec = fence.Spec(transport());
  spec.options = std::move(options);
  spec.is_interrupted = is_interrupted;
  spec.ends_at_drain = true;
  spec.only_cluster = cluster;
  const Reply<Answer> reply = Await(std::move(spec));
  const Reply<Verdict> outcome = fence.OutcomeOf(reply ? nullptr : &reply.error());
  if (own_endpoint && (outcome || id.cluster != cluster_id_)) {
    OnFenceEnded(id, *own_endpoint, outcome);
  }
  // The fence in the background may have seen a result that the session has forgotten since.
  const std::optional<WriteOutcome> known = unknown_writes_.FindOutcome(id);
  if (known || outcome) {
    return known ? *known : outcome->Of(id);
  }
  return StillUnknown(id, outcome.error().context);
}

void RetryLoop::BeginTask() {
  const MutexLock lock(mutex_);
  ++tasks_;
}

void RetryLoop::EndTask(std::chrono::nanoseconds expiry) {
  {
    const MutexLock lock(mutex_);
    if (is_closing_ || expiry >= next_expiry_) {
      --tasks_;
      return call_ended_.NotifyAll();
    }
    next_expiry_ = expiry;
  }
  // The alarm inherits the task.
  deps_.alarms->After(std::chrono::ceil<milliseconds>(expiry - deps_.clock->Now()),
                      [this] { ExpireQueuedCalls(); });
}

void RetryLoop::ExpireQueuedCalls() {
  {
    const MutexLock lock(mutex_);
    next_expiry_ = next_expiry_ <= deps_.clock->Now() ? kNotQueued : next_expiry_;
  }
  std::chrono::nanoseconds next = kNotQueued;
  for (const std::shared_ptr<Call>& call : CallsInFlight()) {
    next = std::min(next, call->ExpireIfQueued());
  }
  EndTask(next);
}

void RetryLoop::SetRoutes(const Routes& routes) {
  const MutexLock lock(mutex_);
  if (cluster_id_ != 0 && cluster_id_ != routes.cluster_id) {
    return;
  }
  cluster_id_ = routes.cluster_id;
  origin_id_ = std::max(origin_id_.load(), routes.origin_id);  // A joining member reports none.
  has_one_member_ = routes.has_one_member;
  if (!routes.endpoints.empty()) {
    endpoints_.SetAddresses(routes.endpoints);
  }
  if (!routes.leader.empty()) {
    endpoints_.SetLeader(routes.leader);
  }
  forwarding_.Force(!routes.follows_redirects);
}

void RetryLoop::Avoid(const std::string& endpoint) {
  const MutexLock lock(mutex_);
  endpoints_.OnFailure(endpoint);
}

RetryLoop::Handle RetryLoop::Start(CallSpec spec, Done done) {
  const std::shared_ptr<Call> call = NewCall(std::move(spec), std::move(done));
  call->Prepare();
  return call;
}

void RetryLoop::Cancel(const Handle& handle) {
  if (const std::shared_ptr<Call> call = handle.lock()) {
    call->Cancel();
  }
}

Reply<RetryLoop::Answer> RetryLoop::Await(CallSpec spec) {
  return NewCall(std::move(spec), nullptr)->Await();
}

void RetryLoop::OpenSession(std::uint64_t cluster_id, const std::string& endpoint) {
  CallSpec spec{.method = {.path = "/firn.v1.KVService/OpenSession"},
                .encode = [](const RequestTag&) { return std::string(); },
                .options = {.endpoint = endpoint},
                .only_cluster = cluster_id};
  Start(
      std::move(spec), [&sessions = SessionsAt(cluster_id, endpoint)](const Reply<Answer>& reply) {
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

Sessions& RetryLoop::SessionsAt(std::uint64_t cluster_id, const std::string& endpoint) {
  const MutexLock lock(mutex_);
  std::unique_ptr<Sessions>& sessions = sessions_[{cluster_id, endpoint}];
  if (!sessions) {
    sessions = std::make_unique<Sessions>(
        [this, cluster_id, endpoint] { OpenSession(cluster_id, endpoint); });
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
  if (draining_writes_.erase(&call) > 0 && draining_writes_.empty()) {
    writes_drained_.NotifyAll();
  }
  call_ended_.NotifyAll();
}

bool RetryLoop::has_one_member() const {
  const MutexLock lock(mutex_);
  return has_one_member_;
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
