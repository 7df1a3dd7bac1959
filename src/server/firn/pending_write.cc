// SPDX-License-Identifier: Apache-2.0
#include "server/firn/pending_write.h"

#include <utility>
#include <variant>

#include "db/engine.h"
#include "replica/state/session_key.h"
#include "replica/types/held_reply.h"
#include "server/firn/unchecked_adds.h"
#include "server/member/replica_failure.h"

namespace firn::server {

void PendingWrite::Submit(const KeyService& service, CallContext& call, WriteOrError write,
                          bool is_fence) {
  if (const auto* error = std::get_if<RpcError>(&write)) {
    return call.End(StatusOf(*error));
  }
  if (auto& valid = std::get<ValidatedWrite>(write);
      std::exchange(valid.has_add, false) && service.replica.cluster_level() < kClusterLevel) {
    write_ = std::move(valid);
    return SubmitBelowLevel(service, call, is_fence);
  }
  service_ = &service;
  call_ = &call;
  write_ = std::get<ValidatedWrite>(std::move(write));
  is_fence_ = is_fence || write_.kind == Command::Kind::kCloseSession;
  const Author author{.user = call.access().user(), .auth_revision = call.access().revision()};
  const bool may_forward = call.Metadata("firn-forward") != "no";
  service.replica.Submit(write_.AsCommand(author), may_forward, *this);
}

// The read also shows whether the level has risen meanwhile.
void PendingWrite::SubmitBelowLevel(const KeyService& service, CallContext& call, bool is_fence) {
  service.replica.Read([this, &service, &call, is_fence](CommandStatus status) {
    service.workers.Submit([this, &service, &call, is_fence, status] {
      if (status != CommandStatus::kDone) {
        return call.End(StatusOfFailure(status, RequestKind::kRead, service.replica));
      }
      if (service.replica.cluster_level() < kClusterLevel) {
        if (const std::optional<RpcError> refusal = MakeAddsUnchecked(write_, service.replica)) {
          return call.End(StatusOf(*refusal));
        }
      }
      call.Post([this, &service, &call, is_fence] {
        Submit(service, call, std::move(write_), is_fence);
      });
    });
  });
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
                     : StatusOfFailure(reply_.status, RequestKind::kWrite, service_->replica));
    } else if (reply_.outcome.code == Outcome::Code::kAuthChanged) {
      call_->Restart();
    } else if (reply_.outcome.code == Outcome::Code::kUnknownSession && is_fence_ &&
               call_->access().revision() != 0) {
      RefuseIfSessionIsOpen();
    } else {
      OnOutcome(*call_, reply_.outcome);
    }
  });
}

// The log treats another user's session as unknown. The sender of a fence would conclude that the
// write can no longer be applied. IDs are not reused, so that is true only if the row is gone.
void PendingWrite::RefuseIfSessionIsOpen() {
  service_->replica.Read([this](CommandStatus status) {
    service_->workers.Submit([this, status] {
      if (status != CommandStatus::kDone) {
        return call_->End(StatusOfFailure(status, RequestKind::kWrite, service_->replica));
      }
      const auto row = service_->replica.engine()->Get(SessionKey(write_.tag.session), {});
      if (!row) {
        return call_->End(StatusOf(RpcErrorOf(row.error())));
      }
      if (!row->value) {
        return call_->Post([this] { OnOutcome(*call_, reply_.outcome); });
      }
      call_->End(StatusOf(RpcError{
          .code = rpc::RpcCode::kPermissionDenied,
          .cause = rpc::Cause::kPermissionDenied,
          .effect = rpc::Effect::kNotApplied,
          .text = "the session belongs to another user, whose writes may still be applied; ask as "
                  "that user"}));
    });
  });
}

}  // namespace firn::server
