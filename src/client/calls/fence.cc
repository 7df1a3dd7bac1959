// SPDX-License-Identifier: Apache-2.0
#include "client/calls/fence.h"

#include <functional>
#include <protozero/pbf_writer.hpp>
#include <utility>

namespace firn::client {
namespace {

// A fence needs no permission, so only a proxy that passes some methods denies it.
bool LacksCommits(const Attempt& attempt) {
  return attempt.code == rpc::RpcCode::kUnimplemented ||
         attempt.code == rpc::RpcCode::kPermissionDenied ||
         CauseOf(attempt) == rpc::Cause::kClusterLevelTooLow;
}

}  // namespace

// No cluster has the id 0, and a read point of another cluster is a conflict.
std::string EncodeFence(const RequestTag& tag) {
  constexpr unsigned kReadSets = 1, kRequestId = 3, kPoint = 1, kSession = 1, kSequence = 2;
  std::string reads;
  protozero::pbf_writer(reads).add_message(kPoint, "", 0);
  std::string id;
  protozero::pbf_writer(id).add_uint64(kSession, tag.session);
  protozero::pbf_writer(id).add_uint64(kSequence, tag.sequence);
  std::string request;
  protozero::pbf_writer(request).add_message(kReadSets, reads);
  protozero::pbf_writer(request).add_message(kRequestId, id);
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
    if (closes_session_) {
      outgoing.path = kCloseSessionMethod.path;
      outgoing.request = EncodeCloseSession(tag_.session);
    }
    outgoing.may_forward = true;
    transport.Send(std::move(outgoing), std::move(done));
  };
  return {.method = kCommitMethod,
          .encode = [this](const RequestTag&) { return EncodeFence(tag_); },
          .send = send,
          .review = std::bind_front(&FenceCall::Review, this)};
}

void FenceCall::Review(const Attempt& attempt, Diagnosis& diagnosis) {
  const Reason reason = attempt.detail.reason;
  if (IsRejectionByLog(attempt)) {
    outcome_ = WriteOutcome::kNeverApplied;
  } else if (reason == Reason::kSessionExpired || reason == Reason::kResultForgotten) {
    outcome_ = WriteOutcome::kForgotten;
  } else if (!closes_session_ && LacksCommits(attempt)) {
    closes_session_ = true;
    diagnosis.remedy = Remedy::kRetrySameNode;
  }
  if (outcome_) {
    diagnosis.remedy = Remedy::kGiveUp;
  }
}

Reply<WriteOutcome> FenceCall::OutcomeOf(const Failure* failure) const {
  if (failure == nullptr) {
    return closes_session_ ? WriteOutcome::kForgotten : WriteOutcome::kApplied;
  }
  if (outcome_) {
    return *outcome_;
  }
  return *failure;
}

}  // namespace firn::client
