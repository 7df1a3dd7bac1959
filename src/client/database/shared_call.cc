// SPDX-License-Identifier: Apache-2.0
#include "client/database/shared_call.h"

#include <algorithm>
#include <utility>

#include "client/database/call_specs.h"
#include "client/database/outage.h"
#include "client/database/requests.h"
#include "client/database/response_scope.h"

namespace firn::client {

// One Exchange, which carries an attempt of one call or of two. Each attempt ends with its own last
// outcome, so a cold read does not delay the retry of commits. The host may be gone after that.
class SharedCall::Flight {
 public:
  // The first departure supplies the headers and the timeout.
  static void Send(std::vector<Departure> departures) {
    const auto flight = std::make_shared<Flight>();
    Transport& transport = departures.front().call->host_.loop.transport();
    for (const Departure& departure : departures) {
      const MutexLock lock(departure.call->mutex_);
      departure.call->flight_flag_ = flight->is_cancelled_;
      if (*departure.outgoing.is_cancelled) {
        *flight->is_cancelled_ = true;
      }
    }
    OutgoingRequest outgoing = std::move(departures.front().outgoing);
    if (departures.size() > 1) {  // Concatenated messages are one message with the fields of both.
      outgoing.request += departures.back().outgoing.request;
    }
    outgoing.is_cancelled = flight->is_cancelled_.get();
    outgoing.on_response = [flight](const std::string& bytes) { flight->OnResponse(bytes); };
    if (outgoing.on_overdue) {  // It refers to the loop, which only a waiting call keeps alive.
      outgoing.on_overdue = [flight, on_overdue = std::move(outgoing.on_overdue)](
                                const std::string& endpoint, std::chrono::nanoseconds waited) {
        return flight->is_awaited() && on_overdue(endpoint, waited);
      };
    }
    flight->endpoint_ = outgoing.endpoint;
    flight->departures_ = std::move(departures);
    transport.Send(std::move(outgoing),
                   [flight](const Attempt& attempt) { flight->OnEnd(attempt); });
  }

 private:
  bool is_awaited() const {
    return std::ranges::any_of(departures_, [](const auto& each) { return each.done != nullptr; });
  }

  void OnResponse(const std::string& bytes) {
    const ExchangeResponse response = DecodeExchangeResponse(bytes);
    const ResponseScope scope;
    for (Departure& departure : departures_) {
      if (!departure.done) {
        continue;
      }
      if (std::optional<Attempt> end = departure.call->OnResponse(response, endpoint_)) {
        std::exchange(departure.done, nullptr)(*std::move(end));
      }
    }
  }

  void OnEnd(const Attempt& attempt) {
    for (const Departure& departure : std::exchange(departures_, {})) {
      if (departure.done) {
        const bool lacks_outcomes = attempt.code == rpc::RpcCode::kOk && departure.call->is_write_;
        departure.done(lacks_outcomes ? MalformedOutcomes() : attempt);
      }
    }
  }

  const std::shared_ptr<CancelFlag> is_cancelled_ = std::make_shared<CancelFlag>(false);
  std::string endpoint_;
  std::vector<Departure> departures_;
};

SharedCall::SharedCall(const Host& host, std::vector<OperationPtr> operations)
    : host_(host),
      operations_(std::move(operations)),
      is_write_(operations_.front()->is_write()),
      began_at_(operations_.front()->began_at()) {}

// The commits come first, because only their headers say whether a follower may forward them.
void SharedCall::Start(const Host& host, std::vector<OperationPtr> reads,
                       std::vector<OperationPtr> commits) {
  std::vector<Departure> departures;
  for (std::vector<OperationPtr>* operations : {&commits, &reads}) {
    std::optional<Departure> first = Begin(host, std::move(*operations));
    if (!first) {
      continue;
    }
    if (!departures.empty() && departures.front().outgoing.endpoint != first->outgoing.endpoint) {
      Flight::Send(std::exchange(departures, {}));
    }
    departures.push_back(*std::move(first));
  }
  if (!departures.empty()) {
    Flight::Send(std::move(departures));
  }
}

std::optional<SharedCall::Departure> SharedCall::Begin(const Host& host,
                                                       std::vector<OperationPtr> operations) {
  if (operations.empty()) {
    return std::nullopt;
  }
  const auto call = std::make_shared<SharedCall>(host, std::move(operations));
  host.loop.Start(call->Spec(),
                  [call](const Reply<RetryLoop::Answer>& reply) { call->OnEnd(reply); });
  const MutexLock lock(call->mutex_);
  call->is_beginning_ = false;
  return std::exchange(call->first_, std::nullopt);
}

CallSpec SharedCall::Spec() {
  CallSpec spec = CurrentDataSpec(is_write_ ? AsWrite(kExchangeMethod) : kExchangeMethod);
  spec.method.is_local = !is_write_;
  spec.encode = [this](const RequestTag& tag) { return Encode(tag); };
  spec.send = std::bind_front(&SharedCall::Send, this);
  spec.review = [this](const Attempt& attempt, Diagnosis& diagnosis) {
    Review(attempt, diagnosis);
  };
  spec.on_cancel = [this] { CancelFlight(); };
  spec.time_spent = host_.clock.Now() - began_at_;
  spec.has_commit_list = is_write_;
  return spec;
}

// All attempts with one ID have the same commits. A write whose caller has left is never sent under
// a new ID, which its fence would not stop.
std::string SharedCall::Encode(const RequestTag& tag) {
  const bool is_repetition = is_write_ && tag == std::exchange(tag_, tag);
  std::string request;
  WriteId id{host_.loop.cluster_id(), tag.session, tag.sequence};
  std::vector<OperationPtr> listed;
  listed.reserve(operations_.size());
  for (OperationPtr& operation : operations_) {
    id.index = static_cast<std::uint32_t>(listed.size());
    if (operation != nullptr &&
        (is_repetition || (is_write_ ? operation->Enlist(id) : !operation->has_ended()))) {
      AppendToExchange(request, is_write_, operation->request().bytes);
      listed.push_back(std::move(operation));
    }
  }
  operations_ = std::move(listed);
  unanswered_ = operations_.size();
  return WithRequestId(std::move(request), RequestIdField::kExchange, tag);
}

void SharedCall::Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) {
  if (sends_fence_) {
    return SendFence(std::move(outgoing), std::move(done));
  }
  if (!is_write_ && std::exchange(has_sent_, true)) {
    outgoing.request = Encode({});  // Only the reads that still lack an outcome are repeated.
  }
  if (operations_.empty()) {  // All callers have left.
    return done({});
  }
  std::vector<Departure> departures;
  departures.push_back({shared_from_this(), std::move(outgoing), std::move(done)});
  {
    const MutexLock lock(mutex_);
    if (is_beginning_) {
      first_ = std::move(departures.front());
      return;
    }
  }
  Flight::Send(std::move(departures));
}

// The fence succeeds only if the ID was that of one commit, and that was applied.
void SharedCall::SendFence(OutgoingRequest outgoing, std::function<void(Attempt)> done) {
  outgoing.path = kCommitMethod.path;
  outgoing.request = EncodeFence(tag_);
  auto on_end = [this, endpoint = outgoing.endpoint,
                 done = std::move(done)](const Attempt& attempt) {
    if (attempt.code != rpc::RpcCode::kOk) {
      return done(attempt);
    }
    done(OnResponse({.commits = {{.response = attempt.response}}}, endpoint).value_or(attempt));
  };
  host_.loop.transport().Send(std::move(outgoing), std::move(on_end));
}

void SharedCall::CancelFlight() {
  std::shared_ptr<CancelFlag> flag;
  {
    const MutexLock lock(mutex_);
    flag = flight_flag_;
  }
  if (flag != nullptr) {
    host_.loop.transport().Cancel(*flag);
  }
}

std::optional<Attempt> SharedCall::OnResponse(const ExchangeResponse& response,
                                              const std::string& endpoint) {
  if (is_write_ && response.commits.size() != operations_.size()) {
    return response.commits.empty() ? response.commits_failure : MalformedOutcomes();
  }
  Deliver(is_write_ ? response.commits : response.reads, endpoint);
  return unanswered_ == 0 ? std::optional(Attempt()) : std::nullopt;
}

// A conflict is common, and a call of its own would only get it again.
void SharedCall::Deliver(std::span<const ExchangeOutcome> outcomes, const std::string& endpoint) {
  if (std::ranges::any_of(outcomes, [](const auto& each) { return each.response.has_value(); })) {
    static_cast<void>(host_.finish(RetryLoop::Answer(), errors_, began_at_));
  }
  for (const ExchangeOutcome& outcome : outcomes) {
    if (outcome.index >= operations_.size() || operations_[outcome.index] == nullptr) {
      continue;
    }
    const OperationPtr operation = std::exchange(operations_[outcome.index], nullptr);
    --unanswered_;
    if (outcome.response) {
      operation->End(RetryLoop::Answer{std::string(*outcome.response), endpoint});
    } else if (const Attempt failed = DecodeFailure(outcome.failure.value_or(""));
               failed.detail.reason == Reason::kConflict) {
      const Failure conflict{FailureKind::kConflict, endpoint + ": " + failed.text};
      operation->End(host_.finish(conflict, CallErrors(is_write_), began_at_));
    } else {
      const bool may_be_held = is_write_ && CauseOf(failed) == rpc::Cause::kNotRun;
      host_.send_alone(operation,
                       may_be_held ? CallSpec::Place::kAtOnce : CallSpec::Place::kWhenHeld);
    }
  }
}

// To give up with kRefused is to let each operation continue alone.
void SharedCall::Review(const Attempt& attempt, Diagnosis& diagnosis) {
  errors_.Review(attempt, diagnosis);
  may_have_written_ = may_have_written_ || (is_write_ && diagnosis.maybe_applied);
  const bool lacks_exchange = !sends_fence_ && LacksMethod(attempt);
  if (lacks_exchange) {
    host_.on_unsupported();
  }
  // A full disk still admits deletes, a small request may find memory, and a hold stops one commit.
  // Even a single operation continues alone if it may have to give up early: see Outage.
  const bool spares_some =
      (diagnosis.remedy == Remedy::kRetrySameNode || diagnosis.remedy == Remedy::kKeepPlace) &&
      CauseOf(attempt) != rpc::Cause::kBusy &&
      (operations_.size() > 1 || RefusesOnlySome(CauseOf(attempt)));
  if (IsRejectionByLog(attempt) || ((lacks_exchange || spares_some) && !may_have_written_)) {
    diagnosis = {.remedy = Remedy::kGiveUp, .kind = FailureKind::kRefused};
  } else if (lacks_exchange) {
    sends_fence_ = true;
    diagnosis.remedy = Remedy::kRetrySameNode;
  }
}

// The retry loop names a write ID exactly if an attempt may have been applied.
void SharedCall::OnEnd(const Reply<RetryLoop::Answer>& reply) {
  const bool has_id = !reply && is_write_ && !FindWriteId(reply.error().context).empty();
  const bool is_final = !reply && (has_id || reply.error().kind == FailureKind::kUnavailable ||
                                   reply.error().kind == FailureKind::kUnknownOutcome ||
                                   reply.error().kind == FailureKind::kClosed);
  for (std::uint32_t index = 0; index < operations_.size(); ++index) {
    const OperationPtr operation = std::exchange(operations_[index], nullptr);
    if (operation != nullptr && is_final) {
      Failure failure = reply.error();
      failure.context = has_id ? WithWriteIndex(failure.context, index) : failure.context;
      operation->End(host_.finish(std::move(failure), errors_, began_at_));
    } else if (operation != nullptr) {
      host_.send_alone(operation, CallSpec::Place::kWhenHeld);
    }
  }
}

}  // namespace firn::client
