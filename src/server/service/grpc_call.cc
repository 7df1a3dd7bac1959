// SPDX-License-Identifier: Apache-2.0
#include "server/service/grpc_call.h"

#include <string>
#include <utility>

#include "cluster/member/node_proof.h"
#include "server/member/rpc_error.h"
#include "server/service/freed_memory.h"

namespace firn::server {
namespace {

// A call lives until its client has read the encoded response, which alone counts in the budget.
constexpr int kKeptResponseBytesMax = 512;
// Compressing more would hold up the other connections of the loop (I-S3).
constexpr std::size_t kLoopGzipBytesMax = 4096;

Credentials CredentialsOf(const rpc::ServerCall& call, const BoundMethod& method) {
  return {
      .token = TokenFrom(call.FindMetadata("token"), call.FindMetadata("authorization")),
      .certificate_name = call.connection().certificate_name,
      .address = call.connection().address,
      .node_proof = std::string(call.FindMetadata(cluster::kNodeProofMetadata)),
      .is_trusted = IsTrustedRequest(call.connection().trust, call.metadata(), method.row.path)};
}

// Identifies the caller, then calls `accept` on the loop or ends the call.
void AdmitLargeMessage(rpc::ServerCall& call, const BoundMethod& method, bool is_admitted,
                       const std::function<void()>& accept) {
  const auto then = [self = call.shared_from_this(), accept](const rpc::RpcStatus& status) {
    const auto resume = [self, accept, status] { status.ok() ? accept() : self->Finish(status); };
    self->connection().mailbox->IsLoopThread() ? resume() : self->PostToLoop(resume);
  };
  method.AdmitLargeMessage(CredentialsOf(call, method), is_admitted, then);
}

}  // namespace

GrpcUnaryCall::GrpcUnaryCall(const BoundMethod& method)
    : rpc::ServerCall(Shape::kUnary), CallContext(method) {
  // The backlog of the connection bounds short responses.
  SetResponseCost({.free_bytes = rpc::ResponseAccount::kSmallBytes, .copies = 2});
}

GrpcUnaryCall::~GrpcUnaryCall() = default;

Credentials GrpcUnaryCall::GetCredentials() const { return CredentialsOf(*this, method()); }

bool GrpcUnaryCall::IsTrusted() const {
  return IsTrustedRequest(connection().trust, metadata(), method().row.path);
}

void GrpcUnaryCall::OnLargeMessage() {
  AdmitLargeMessage(*this, method(), false, [this] { AcceptLargeMessages(); });
}

void GrpcUnaryCall::OnMessage(std::string_view bytes) {
  if (!Parse(bytes, exchange().request())) {
    return;
  }
  self_ = shared_from_this();
  if (CallCounts* counts = method().counts) {
    begun_ = http2().progress_at;  // The loop's time, which saves a read of the clock.
    in_flight_.emplace(*counts);
  }
  is_in_on_message_ = true;
  // The client may leave while the call is queued.
  RunWhenWritable([this] {
    if (has_early_responses()) [[unlikely]] {
      OpenAccount();  // Before inner calls use it on several threads.
      has_waited_ = true;
    }
    is_open() ? Start() : End(StatusOf(Cancelled()));
  });
  is_in_on_message_ = false;  // The session keeps the call alive, even if it has ended.
  if (next_task_) {
    RunWhenWritable(std::exchange(next_task_, nullptr));
  }
}

void GrpcUnaryCall::OnClose() {
  is_abandoned_.store(true, std::memory_order_relaxed);
  if (has_waited_) {
    account()->Close();
  }
}

void GrpcUnaryCall::BeginWait(const std::function<void()>& wait) {
  PostToLoop([this, wait] {
    has_waited_ = true;
    IsAbandoned() ? End(StatusOf(Cancelled())) : wait();
  });
}

// A call that has been granted memory must not keep it idle behind the backlog.
void GrpcUnaryCall::Post(std::function<void()> task) {
  if (connection().mailbox->IsLoopThread() && is_in_on_message_ && !next_task_) {
    next_task_ = std::move(task);
    return;
  }
  PostToLoop([this, task = std::move(task)]() mutable {
    has_waited_ ? task() : RunWhenWritable(std::move(task));
  });
}

void GrpcUnaryCall::PostRead(OwnedLane& workers, std::function<void()> task) {
  workers.Submit([this, &workers, task = std::move(task)] {
    if (IsAbandoned()) {
      End(StatusOf(Cancelled()));
    } else if (!has_waited_ && budget().IsBacklogged()) {
      Post([this, &workers, task] { PostRead(workers, task); });
    } else {
      task();
    }
  });
}

// A worker that compressed a large one could be overtaken by the end of the call.
void GrpcUnaryCall::SendEncodedFields() {
  rpc::Rope fields(std::exchange(encoded_fields(), {}));
  SendSerialized(std::move(fields), kLoopGzipBytesMax);
}

void GrpcUnaryCall::End(const rpc::RpcStatus& status) {
  if (has_applied() && status.effect != rpc::Effect::kPossiblyApplied) [[unlikely]] {
    return End(AsPossiblyApplied(status));
  }
  if (sends_gzip() && status.ok() && method().guard != nullptr &&
      connection().mailbox->IsLoopThread()) [[unlikely]] {
    if (const std::size_t bytes = encoded_fields().size() + exchange().response().ByteSizeLong();
        bytes > kLoopGzipBytesMax) {
      budget().AddBacklog(bytes);  // Or the loop could outrun the workers without bound.
      return method().guard->workers().Submit([this, bytes, status] {
        budget().RemoveBacklog(bytes);
        End(status);
      });
    }
  }
  std::optional<std::chrono::nanoseconds> now;
  if (in_flight_) {
    CallCounts& counts = *method().counts;
    now = counts.Now();
    const std::chrono::nanoseconds latency = *now - begun_;
    if (!has_early_responses()) {  // Otherwise its inner calls are the load.
      RecordEnd(status, latency);
    }
    if (status.ok()) {
      counts.RecordSuccess(method().row.group, latency);
    }
  }
  const std::shared_ptr<rpc::ServerCall> self = std::exchange(self_, nullptr);
  IsAbandoned() ? Respond(rpc::Abandoned(), exchange().response())
                : Respond(status, exchange().response(), now, encoded_fields());
  std::string().swap(encoded_fields());
  if (reservation().bytes() > 0) [[unlikely]] {
    exchange().DropResponse();
    ReturnFreedMemory(reservation());
    PostToLoop([this, self] { reservation().Resize(0); });  // The output is charged by then.
  } else if (exchange().response().GetCachedSize() > kKeptResponseBytesMax) {
    exchange().DropResponse();
  }
}

GrpcStreamCall::GrpcStreamCall(const BoundMethod& method, Shape shape)
    : rpc::ServerCall(shape), IncomingCall(method), is_duplex_(shape == Shape::kBidirectional) {}

Credentials GrpcStreamCall::GetCredentials() const { return CredentialsOf(*this, method()); }

void GrpcStreamCall::OnStart() {
  outbox_ = std::make_shared<Outbox>(OpenAccount());
  if (is_duplex_) {
    Open();
  }
}

// The session keeps the call alive until OnClose, which removes the callbacks.
void GrpcStreamCall::Open() {
  if (method().counts != nullptr) {
    in_flight_.emplace(*method().counts);
  }
  stream_ = GuardedStream::Open(*this, outbox_, is_duplex_ ? nullptr : shared_from_this());
  const auto wake = [this] { PostToLoop([this, self = shared_from_this()] { OnWritable(); }); };
  const auto abort = [this](const rpc::RpcStatus& status) {
    PostToLoop([self = shared_from_this(), status] { self->Abort(status); });
  };
  outbox_->Open(
      {.wake = wake, .has_room_again = [this] { stream_->HasRoomAgain(); }, .abort = abort});
}

void GrpcStreamCall::OnLargeMessage() {
  AdmitLargeMessage(*this, method(), stream_ != nullptr && stream_->IsAdmitted(),
                    [this] { AcceptLargeMessages(); });
}

void GrpcStreamCall::OnMessage(std::string_view bytes) {
  if (is_duplex_ && stream_ == nullptr) {
    return;
  }
  std::unique_ptr<google::protobuf::Message> request(method().row.handler.request().New());
  const std::optional<std::size_t> parsed_bytes = Parse(bytes, *request);
  if (parsed_bytes && !is_duplex_) {
    Open();
  }
  if (parsed_bytes && stream_ != nullptr) {
    stream_->Receive(std::move(request), *parsed_bytes);
    AdvanceQueue();
  }
}

void GrpcStreamCall::AdvanceQueue() {
  if (is_open() && stream_ != nullptr) {
    const GuardedStream::Queue queue = stream_->Advance();
    NoteQueue(queue.bytes, queue.is_full);
  }
}

void GrpcStreamCall::OnHalfClose() {
  if (stream_ != nullptr) {
    stream_->ReceiveEnd();
  }
}

void GrpcStreamCall::OnWritable() {
  while (is_open() && HasRoom()) {
    Outbox::Next next = outbox_->Take();
    if (next.message && next.framing == Outbox::Framing::kFramed) {
      SendFramed(*std::move(next.message));
    } else if (next.message) {
      SendSerialized(*std::move(next.message));
    } else if (next.end) {
      Finish(*std::move(next.end));
    } else {
      break;
    }
  }
  AdvanceQueue();
}

void GrpcStreamCall::OnClose() {
  std::shared_ptr<GuardedStream> stream = std::exchange(stream_, nullptr);
  if (stream != nullptr) {
    stream->Leave();
  }
  outbox_->Close();
  // Destroying a handler that reads the store may close or delete files, so a worker does it.
  if (stream != nullptr && method().guard != nullptr) {
    method().guard->workers().Submit([last = std::move(stream)] {});
  }
}

}  // namespace firn::server
