// SPDX-License-Identifier: Apache-2.0
#include "server/firn/pending_write.h"

#include <utility>
#include <variant>

#include "replica/types/held_reply.h"
#include "server/firn/level_wait.h"
#include "server/member/replica_failure.h"

namespace firn::server {

void PendingWrite::Submit(const KeyService& service, CallContext& call, WriteOrError write) {
  if (const auto* error = std::get_if<RpcError>(&write)) {
    return call.End(StatusOf(*error));
  }
  replica_ = &service.replica;
  call_ = &call;
  write_ = std::get<ValidatedWrite>(std::move(write));
  if (RequireLevel(service, call, write_.kind) &&
      RequireLevelForSize(service, call, write_.AsCommand({}))) {
    const Author author{.user = call.access().user(), .auth_revision = call.access().revision()};
    const bool may_forward = call.Metadata("firn-forward") != "no";
    service.replica.Submit(write_.AsCommand(author), may_forward, *this);
  }
}

void PendingWrite::Reject(RpcError error) {
  // Without a request ID, the log knows nothing of other attempts, and one of them may be applied.
  if (error.effect == rpc::Effect::kNeverApplied && write_.tag.session == 0) {
    error.effect = rpc::Effect::kNotApplied;
  }
  call_->End(StatusOf(error));
}

void PendingWrite::OnReply(const CommandReply& reply) {
  reply_ = reply;
  call_->Post([this] {
    if (reply_.status != CommandStatus::kDone) {
      call_->End(reply_ == HeldReply()
                     ? StatusOf(KeysHeld(RequestKind::kWrite))
                     : StatusOfFailure(reply_.status, RequestKind::kWrite, *replica_));
    } else if (reply_.outcome.code == Outcome::Code::kAuthChanged) {
      call_->Restart();
    } else {
      OnOutcome(*call_, reply_.outcome);
    }
  });
}

}  // namespace firn::server
