// SPDX-License-Identifier: Apache-2.0
#include "server/services/unary_call.h"

#include <utility>

#include "server/services/access_guard.h"

namespace firn::server {

namespace {

constexpr std::uint64_t kChoreRetryMs = 1'000;

}  // namespace

RpcError TooManyChores() {
  return Overloaded("too many flushes and compactions wait", kChoreRetryMs);
}

Credentials CredentialsOf(const ServerCall& call) {
  const auto metadata = [&call](std::string_view name) {
    return std::string(call.FindMetadata(name));
  };
  return {.token = TokenFrom(metadata("token"), metadata("authorization")),
          .certificate_name = call.connection().certificate_name,
          .address = call.connection().address,
          .node_proof = metadata(kNodeProofMetadata)};
}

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
      if (!is_open()) {  // It waited, and its client has gone meanwhile.
        return Refuse(Cancelled());
      }
      node_.guard.Run(method_, *this, request(), [this] { Begin(); });
    });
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
  if (const CallKind kind = KindOf(method_); kind != CallKind::kOther && status.ok()) {
    const auto passed =
        std::chrono::duration_cast<std::chrono::microseconds>(node_.clock.Now() - *begun_);
    (kind == CallKind::kRead ? node_.timings.reads : node_.timings.writes)
        .Add(static_cast<std::uint64_t>(passed.count()));
  }
  std::exchange(self_, nullptr)
      ->Respond(IsAbandoned() ? RpcStatus{RpcCode::kCancelled} : status, response());
}

}  // namespace firn::server
