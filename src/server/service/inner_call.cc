// SPDX-License-Identifier: Apache-2.0
#include "server/service/inner_call.h"

#include <utility>

#include "server/service/freed_memory.h"

namespace firn::server {

InnerCall::InnerCall(const BoundMethod& method, OuterCall& outer)
    : CallContext(method), outer_(outer) {
  SetResponseCost({.free_bytes = kFreeResponseBytes, .copies = 2});
}

void InnerCall::Begin(bool is_fresh) {
  set_is_fresh(is_fresh);
  Start();
}

// A wait ends only once the account is empty, so a call that queues for it must hold nothing.
void InnerCall::BeginWait(const std::function<void()>& wait) {
  Post([this, wait] {
    if (!IsFirstStarved()) {
      outer_.starved.push_back(this);
    }
    if (IsFirstStarved()) {
      return wait();
    }
    reservation().Resize(0);
    wait_ = wait;
  });
}

void InnerCall::End(const rpc::RpcStatus& status) {
  if (!account()->IsLoopThread()) {
    return Post([this, status] { End(status); });
  }
  OnEnd(status);
  if (reservation().bytes() > 0) {
    ReturnFreedMemory(reservation());
    reservation().Resize(0);
  }
  if (IsFirstStarved()) {
    outer_.starved.pop_front();
    if (!outer_.starved.empty()) {
      Post(std::exchange(outer_.starved.front()->wait_, nullptr));
    }
  }
}

void InnerCall::Count(const BoundMethod& method, const google::protobuf::Message& request,
                      rpc::RpcCode code, std::chrono::nanoseconds latency) {
  method.metrics->NoteStarted();
  method.metrics->NoteEndedAfter(code, latency);
  RecordEndOf(method, request, code == rpc::RpcCode::kOk, latency);
  if (code == rpc::RpcCode::kOk) {
    method.counts->RecordSuccess(method.row.group, latency);
  }
}

}  // namespace firn::server
