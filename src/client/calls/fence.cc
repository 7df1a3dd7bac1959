// SPDX-License-Identifier: Apache-2.0
#include "client/calls/fence.h"

#include <functional>
#include <protozero/pbf_writer.hpp>
#include <utility>

#include "client/calls/exchange_response.h"

namespace firn::client {
namespace {

std::string EncodeRequestId(const RequestTag& tag) {
  constexpr unsigned kSession = 1, kSequence = 2;
  std::string id;
  protozero::pbf_writer(id).add_uint64(kSession, tag.session);
  protozero::pbf_writer(id).add_uint64(kSequence, tag.sequence);
  return id;
}

std::string EncodeExchangeFence(const RequestTag& tag) {
  constexpr unsigned kFence = 4;
  std::string request;
  protozero::pbf_writer(request).add_message(kFence, EncodeRequestId(tag));
  return request;
}

}  // namespace

bool LacksMethod(const Attempt& attempt) {
  return attempt.code == rpc::RpcCode::kUnimplemented ||
         attempt.code == rpc::RpcCode::kPermissionDenied ||
         CauseOf(attempt) == rpc::Cause::kClusterLevelTooLow;
}

// No cluster has the id 0, and a read point of another cluster is a conflict.
std::string EncodeFence(const RequestTag& tag) {
  constexpr unsigned kReadSets = 1, kRequestId = 3, kPoint = 1;
  std::string reads;
  protozero::pbf_writer(reads).add_message(kPoint, "", 0);
  std::string request;
  protozero::pbf_writer(request).add_message(kReadSets, reads);
  protozero::pbf_writer(request).add_message(kRequestId, EncodeRequestId(tag));
  return request;
}

std::string EncodeCloseSession(std::uint64_t session) {
  constexpr unsigned kSession = 1;
  std::string request;
  protozero::pbf_writer(request).add_uint64(kSession, session);
  return request;
}

// The Keyspace call reports a missing keyspace without the log. Whatever an earlier attempt did to
// that keyspace is gone with it.
bool IsRejectionByLog(const Attempt& attempt) {
  return EffectOf(attempt) == rpc::Effect::kNeverApplied ||
         attempt.detail.reason == Reason::kKeyspaceNotFound;
}

Failure StillUnknown(const WriteId& id, const std::string& cause) {
  return {FailureKind::kUnknownOutcome, WithWriteId("cannot settle the write yet: " + cause, id)};
}

// The client may be unable to reach the leader, or be pinned to a node that no longer leads.
CallSpec FenceCall::Spec(Transport& transport) {
  const auto send = [this, &transport](OutgoingRequest outgoing,
                                       std::function<void(Attempt)> done) {
    if (means_ == Means::kExchange) {
      outgoing.path = kExchangeMethod.path;
      outgoing.request = EncodeExchangeFence(tag_);
      done = [this, done = std::move(done)](Attempt attempt) {
        done(ReadOutcomes(std::move(attempt)));
      };
    } else if (means_ == Means::kCloseSession) {
      outgoing.path = kCloseSessionMethod.path;
      outgoing.request = EncodeCloseSession(tag_.session);
    }
    outgoing.may_forward = true;
    transport.Send(std::move(outgoing), std::move(done));
  };
  return {.method = kCommitMethod,
          .encode = [this](const RequestTag&) { return EncodeFence(tag_); },
          .send = send,
          .review = std::bind_front(&FenceCall::Review, shared_from_this())};
}

// One response has the outcomes of all commits, and a fence gets no other.
Attempt FenceCall::ReadOutcomes(Attempt attempt) {
  if (attempt.code != rpc::RpcCode::kOk) {
    return attempt;
  }
  const ExchangeResponse response = DecodeExchangeResponse(attempt.response);
  if (response.commits.empty()) {
    return response.commits_failure.value_or(MalformedOutcomes());
  }
  applied_.clear();
  for (const ExchangeOutcome& commit : response.commits) {
    applied_.push_back(commit.response.has_value());
  }
  return attempt;
}

void FenceCall::Review(const Attempt& attempt, Diagnosis& diagnosis) {
  const Reason reason = attempt.detail.reason;
  if (IsRejectionByLog(attempt)) {
    outcome_ = WriteOutcome::kNeverApplied;
  } else if (reason == Reason::kSessionExpired || reason == Reason::kResultForgotten ||
             (has_index_ && CauseOf(attempt) == rpc::Cause::kIdOfOtherCommits)) {
    outcome_ = WriteOutcome::kForgotten;
  } else if (means_ != Means::kCloseSession && LacksMethod(attempt)) {
    means_ = means_ == Means::kExchange ? Means::kCommit : Means::kCloseSession;
    diagnosis.remedy = Remedy::kRetrySameNode;
  }
  if (outcome_) {
    diagnosis.remedy = Remedy::kGiveUp;
  }
}

Reply<Verdict> FenceCall::OutcomeOf(const Failure* failure) const {
  if (failure == nullptr) {
    return means_ == Means::kCloseSession ? Verdict{WriteOutcome::kForgotten}
                                          : Verdict{WriteOutcome::kApplied, applied_};
  }
  if (outcome_) {
    return Verdict{*outcome_};
  }
  return *failure;
}

}  // namespace firn::client
