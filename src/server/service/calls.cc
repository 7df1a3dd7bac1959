// SPDX-License-Identifier: Apache-2.0
#include "server/service/calls.h"

#include <utility>

#include "replica/timings.h"
#include "server/access/access_guard.h"

namespace firn::server {

Credentials CredentialsOf(const ServerCall& call) {
  const auto metadata = [&call](std::string_view name) {
    return std::string(call.FindMetadata(name));
  };
  return {.token = TokenFrom(metadata("token"), metadata("authorization")),
          .certificate_name = call.connection().certificate_name,
          .address = call.connection().address,
          .node_proof = metadata(kNodeProofMetadata)};
}

void ServiceCall::OnLargeMessage() {
  const auto then = [this, self = shared_from_this()](const RpcStatus& status) {
    const auto resume = [this, self, status] {
      status.ok() ? AcceptLargeMessages() : Finish(status);
    };
    connection().mailbox->IsLoopThread() ? resume() : PostToLoop(resume);
  };
  node_.guard.AdmitLargeMessage(
      {.method = method_, .credentials = CredentialsOf(*this), .is_admitted = IsAdmitted()}, then);
}

// --- Unary call.

UnaryCall::~UnaryCall() {
  if (begun_) {
    node_.counts.Done();
  }
}

void UnaryCall::OnMessage(std::string_view bytes) {
  if (Parse(bytes, request())) {
    self_ = shared_from_this();
    begun_ = node_.clock.Now();
    node_.counts.Begin();
    RunWhenWritable([this] {
      if (!is_open()) {  // The client left while the call was queued.
        return Refuse(Cancelled());
      }
      node_.guard.Run(method_, *this, request(), [this] { Begin(); });
    });
  }
}

void UnaryCall::OnClose() {
  is_abandoned_.store(true, std::memory_order_relaxed);
  if (!begun_) {
    node_.counts.Count(method_, outcome());
  }
}

void UnaryCall::Post(std::function<void()> task) {
  PostToLoop([this, task = std::move(task)]() mutable { RunWhenWritable(std::move(task)); });
}

void UnaryCall::PostRead(WorkerPool& workers, std::function<void()> task) {
  workers.Post([this, &workers, task = std::move(task)] {
    if (IsAbandoned()) {
      Refuse(Cancelled());
    } else if (connection().budget.IsBacklogged()) {
      Post([this, &workers, task] { PostRead(workers, task); });
    } else {
      task();
    }
  });
}

void UnaryCall::End(const RpcStatus& status) {
  node_.counts.Count(method_, status.code);
  const std::chrono::nanoseconds latency = node_.clock.Now() - *begun_;
  node_.counts.RecordLatency(method_, latency);
  if (const CallKind kind = KindOf(method_); kind != CallKind::kOther && status.ok()) {
    AddLatency(kind == CallKind::kRead ? node_.timings.reads : node_.timings.writes, latency);
  }
  std::exchange(self_, nullptr)
      ->Respond(IsAbandoned() ? RpcStatus{RpcCode::kCancelled} : status, response());
}

// --- Stream call.

void StreamCall::OnMessage(std::string_view bytes) {
  if (Parse(bytes, request())) {
    self_ = shared_from_this();
    node_.counts.Begin();
    Admit([this] {
      node_.availability.is_open() ? Begin() : Refuse(node_.availability.WhyClosed());
    });
  }
}

void StreamCall::Reauthorize(std::function<void()> then) {
  Post([this, then = std::move(then)] { Admit(then); });
}

void StreamCall::Admit(std::function<void()> then) {
  if (!node_.guard.is_on()) {
    return then();
  }
  node_.guard.Admit({.method = method_,
                     .credentials = CredentialsOf(*this),
                     .request = request(),
                     .is_admitted = permitted_at_ != 0},
                    *this, [this, then = std::move(then)](const AccessGuard::Verdict& verdict) {
                      if (!verdict.status.ok()) {
                        return End(verdict.status);
                      }
                      permitted_at_ = verdict.access.revision();
                      is_fresh_ = verdict.is_fresh;
                      then();
                    });
}

bool StreamCall::RegisterWith(StreamWatch& watch) {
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
    Admit([this] { OnSendReady(); });
  } else {
    OnSendReady();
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
  if (self_ == nullptr) {  // It has not begun.
    return node_.counts.Count(method_, outcome());
  }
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

// --- Duplex call.

DuplexCall::DuplexCall(const ServiceContext& node, Method method,
                       const google::protobuf::Message* prototype, MakeListener make)
    : ServiceCall(Shape::kBidirectional, node, method),
      prototype_(*prototype),
      make_(std::move(make)) {}

// The session keeps the call alive until OnClose, which removes the callbacks.
void DuplexCall::OnStart() {
  node_.counts.Begin();
  listener_ = make_(*this, outbox_);
  const auto wake = [this] { PostToLoop([this, self = shared_from_this()] { OnWritable(); }); };
  outbox_->Open({.wake = wake, .has_room_again = [this] { listener_->HasRoomAgain(); }});
}

void DuplexCall::OnMessage(std::string_view bytes) {
  if (listener_ == nullptr) {
    return;
  }
  std::unique_ptr<google::protobuf::Message> request(prototype_.New());
  if (const std::optional<std::size_t> parsed_bytes = Parse(bytes, *request)) {
    listener_->Receive(std::move(request), *parsed_bytes);
    AdvanceQueue();
  }
}

void DuplexCall::AdvanceQueue() {
  if (is_open() && listener_ != nullptr) {
    const RequestListener::Queue queue = listener_->Advance();
    NoteQueue(queue.bytes, queue.is_full);
  }
}

void DuplexCall::OnHalfClose() {
  if (listener_ != nullptr) {
    listener_->ReceiveEnd();
  }
}

void DuplexCall::OnWritable() {
  while (is_open() && HasRoom()) {
    Outbox::Next next = outbox_->Take();
    if (next.message) {
      SendSerialized(*std::move(next.message));
    } else if (next.end) {
      Finish(*std::move(next.end));
    } else {
      break;
    }
  }
  AdvanceQueue();
}

void DuplexCall::OnClose() {
  if (listener_ != nullptr) {
    listener_->Leave();
  }
  outbox_->Close();
  node_.counts.Count(method_, outcome());
  node_.counts.Done();
}

}  // namespace firn::server
