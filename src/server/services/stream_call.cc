// SPDX-License-Identifier: Apache-2.0
#include "server/services/stream_call.h"

#include <utility>

#include "server/services/unary_call.h"

namespace firn::server {

void StreamCall::OnMessage(std::string_view bytes) {
  if (Parse(bytes, request())) {
    self_ = shared_from_this();
    node_.counts.Begin();
    Admit([this] { Begin(); });
  }
}

void StreamCall::AdmitAgain(std::function<void()> then) {
  Post([this, then = std::move(then)] { Admit(then); });
}

void StreamCall::Admit(std::function<void()> then) {
  if (!node_.guard.is_on()) {
    return then();
  }
  node_.guard.Admit({.method = method_, .credentials = CredentialsOf(*this), .request = request()},
                    *this, [this, then = std::move(then)](const AccessGuard::Verdict& verdict) {
                      if (!verdict.status.ok()) {
                        return End(verdict.status);
                      }
                      permitted_at_ = verdict.access.revision();
                      is_fresh_ = verdict.is_fresh;
                      then();
                    });
}

bool StreamCall::BeWatchedBy(StreamWatch& watch) {
  const auto number = watch.Add([this] { Post([this] { Abort(StatusOf(Cancelled())); }); });
  if (number) {
    watch_ = &watch;
    watched_ = *number;
  }
  return number.has_value();
}

void StreamCall::Send(const google::protobuf::Message& response) {
  Post([this, framed = Frame(response)]() mutable {
    Write(std::move(framed));
    awaits_room_ = true;
    if (HasRoom()) {
      OnWritable();
    }
  });
}

void StreamCall::Write(Rope framed) {
  if (watch_ != nullptr) {
    watch_->Touch(watched_);
  }
  SendFramed(std::move(framed));
}

void StreamCall::OnWritable() {
  if (!std::exchange(awaits_room_, false)) {
    return;
  }
  if (!is_open()) {
    Refuse(Cancelled());
  } else if (HasAccessChanged()) {
    Admit([this] { GoOn(); });
  } else {
    GoOn();
  }
}

void StreamCall::End(RpcStatus status, Rope last) {
  node_.counts.Count(method_, status.code);
  Post([this, status = std::move(status), last = std::move(last)]() mutable {
    Write(std::move(last));
    Finish(std::move(status));
    has_ended_ = true;
    ReleaseIfDone();
  });
}

void StreamCall::OnClose() {
  is_closed_ = true;
  OnWritable();
  ReleaseIfDone();
}

// Destroying the call may close or delete files, so a worker drops the last reference. The detour
// through the mailbox lets the session, and a cancellation by the watch, finish first.
void StreamCall::ReleaseIfDone() {
  if (!is_closed_ || !has_ended_) {
    return;
  }
  if (watch_ != nullptr) {
    watch_->Remove(watched_);
  }
  node_.counts.Done();
  Post([this] { node_.workers.Post([this] { std::exchange(self_, nullptr); }); });
}

}  // namespace firn::server
