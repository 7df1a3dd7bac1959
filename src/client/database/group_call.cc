// SPDX-License-Identifier: Apache-2.0
#include "client/database/group_call.h"

#include <functional>
#include <memory>
#include <utility>

#include "base/no_wait_hold.h"
#include "client/database/call_specs.h"
#include "client/database/requests.h"

namespace firn::client {

GroupCall::GroupCall(bool is_write, std::string parts, std::shared_ptr<GroupTicket> ticket)
    : is_write_(is_write), parts_(std::move(parts)), ticket_(std::move(ticket)) {}

// Concatenated protobuf messages are one message with the fields of all.
CallSpec GroupCall::Spec(RetryLoop& loop) {
  CallSpec spec{.method = {.path = kReadMethod.path, .is_local = true},
                .encode = [this](const RequestTag&) { return parts_ + EncodeRead({}, {}); },
                .review = std::bind_front(&GroupCall::Review, this),
                .waits_for_holds = true,
                .ends_at_drain = true,
                .uses_current_data = true};
  if (is_write_) {
    spec.method = AsWrite(kCommitMethod);
    spec.encode = [this](const RequestTag& tag) {
      tag_ = tag;
      return WithRequestId(parts_ + EncodeCommit({}, {.hold_id = kNoWaitHoldId}),
                           RequestIdField::kCommit, tag);
    };
    spec.send = [this, &loop](OutgoingRequest outgoing, std::function<void(Attempt)> done) {
      if (may_have_written_ || !ticket_->Admit({loop.cluster_id(), tag_.session, tag_.sequence})) {
        outgoing.request = EncodeFence(tag_);
      }
      loop.transport().Send(std::move(outgoing), std::move(done));
    };
  }
  return spec;
}

// Backpressure may concern only some callers: a key is held, or a full disk admits only deletes.
void GroupCall::Review(const Attempt& attempt, Diagnosis& diagnosis) {
  errors_.Review(attempt, diagnosis);
  may_have_written_ = may_have_written_ || (is_write_ && diagnosis.maybe_applied);
  is_rejected_ = IsRejectionByLog(attempt);
  const bool is_selective = diagnosis.remedy == Remedy::kRetrySameNode ||
                            diagnosis.remedy == Remedy::kKeepPlace ||
                            attempt.code == rpc::RpcCode::kDataLoss;
  if (is_selective && !may_have_written_) {
    diagnosis = {.remedy = Remedy::kGiveUp, .kind = FailureKind::kRefused};
  }
}

bool GroupCall::ShouldSplit(const Failure& failure) const {
  switch (failure.kind) {
    case FailureKind::kInvalid:
    case FailureKind::kRefused: return true;
    case FailureKind::kServer: return !is_write_;
    default: return is_rejected_;
  }
}

GroupReply GroupCall::ReplyOf(Result<RetryLoop::Answer> answer) const {
  if (!answer) {
    return {.outcome = Result<void>(answer.error())};
  }
  GroupReply reply{.outcome = Result<void>()};
  if (is_write_) {
    reply.revision = DecodeCommitRevision(answer->response);
  } else {
    reply.buffer = std::make_shared<const std::string>(std::move(answer->response));
    Result<ReadParts> read = SplitRead(*reply.buffer);
    if (!read) {
      return {};
    }
    reply.read = std::move(*read);
  }
  return reply;
}

}  // namespace firn::client
