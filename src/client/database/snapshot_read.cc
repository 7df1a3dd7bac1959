// SPDX-License-Identifier: Apache-2.0
#include "client/database/snapshot_read.h"

#include <algorithm>
#include <string>

#include "client/database/call_specs.h"
#include "client/database/errors.h"

namespace firn::client {
namespace {

// A snapshot's member that has not answered by then must show that it is alive.
constexpr std::chrono::milliseconds kSuspicionTime{2'000};

bool HasTimedOut(const Result<RetryLoop::Answer>& answer) {
  return !answer && answer.error().code == ErrorCode::kUnavailable &&
         answer.error().context != kInterrupted;
}

Error MemberLost(const std::string& cause) {
  return {ErrorCode::kSnapshotLost,
          "the snapshot's member has failed: " + cause + "; start again with a new snapshot"};
}

}  // namespace

void SnapshotRead::Start() {
  TryMember(ReadWithin(first_timeout()), setup_.timeout, &SnapshotRead::AfterFirstRead);
}

void SnapshotRead::AfterFirstRead(Result<RetryLoop::Answer> answer) {
  if (!HasTimedOut(answer) || time_left() < first_timeout() / 2) {
    return End(std::move(answer));
  }
  is_alone_ = setup_.loop.has_one_member();
  if (!checks_member()) {
    return TryMember(ReadWithin(time_left()), {}, &SnapshotRead::AfterSecondCall);
  }
  TryMember(SpecOf(kStatusMethod, "", {first_timeout() / 2, operation_->request().snapshot_member}),
            time_left(), &SnapshotRead::AfterSecondCall);
}

void SnapshotRead::AfterSecondCall(Result<RetryLoop::Answer> answer) {
  if (HasTimedOut(answer)) {
    setup_.outage.NoteNoAnswer(operation_->began_at());
    return End(is_alone_ ? answer.error() : MemberLost(answer.error().context));
  }
  if (answer && checks_member()) {
    return TryMember(ReadWithin(time_left()), {}, &SnapshotRead::End);
  }
  End(std::move(answer));
}

void SnapshotRead::TryMember(CallSpec spec, std::chrono::milliseconds transfer_timeout, Step next) {
  struct Attempts {
    CallErrors errors{false};
    GiveUpAfter patience{};
  };
  const auto attempts = std::make_shared<Attempts>();
  spec.method.is_slow = true;
  spec.transfer_timeout = transfer_timeout;
  spec.options.timeout = std::max(spec.options.timeout, std::chrono::milliseconds(1));
  spec.review = [&seen = *attempts](const Attempt& attempt, Diagnosis& diagnosis) {
    seen.errors.Review(attempt, diagnosis);
    seen.patience(attempt, diagnosis);
  };
  auto done = [self = shared_from_this(), attempts, next](Reply<RetryLoop::Answer> reply) {
    if (reply) {
      self->setup_.outage.NoteAnswer(self->setup_.clock.Now());
      return (*self.*next)(std::move(*reply));
    }
    const bool is_dead = attempts->patience.failures == attempts->patience.limit;
    (*self.*next)(is_dead ? MemberLost(reply.error().context)
                          : attempts->errors.ErrorOf(reply.error()));
  };
  operation_->StartOwnCall(std::move(spec), std::move(done));
}

CallSpec SnapshotRead::ReadWithin(std::chrono::milliseconds timeout) const {
  const Operation::Request& request = operation_->request();
  return SpecOf(request.method, request.bytes, {timeout, request.snapshot_member});
}

std::chrono::milliseconds SnapshotRead::first_timeout() const {
  return std::min(kSuspicionTime, setup_.timeout / 2);
}

std::chrono::milliseconds SnapshotRead::time_left() const {
  return std::chrono::floor<std::chrono::milliseconds>(operation_->began_at() + setup_.timeout -
                                                       setup_.clock.Now());
}

}  // namespace firn::client
