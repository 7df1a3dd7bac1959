// SPDX-License-Identifier: Apache-2.0
#include "server/service/call_context.h"

#include <algorithm>

#include "server/access/access_guard.h"
#include "server/member/rpc_error.h"
#include "server/service/freed_memory.h"
#include "server/service/request_key.h"

namespace firn::server {

void CallContext::Authorize(bool has_changed) {
  if (!method().needs_check(IsTrusted())) {
    access_ = Access();
    return exchange().RunHandler(*this);
  }
  const auto then = [this](const Verdict& verdict) {
    if (!verdict.status.ok()) {
      return End(verdict.status);
    }
    access_ = verdict.access;
    is_fresh_ = verdict.is_fresh;
    exchange().RunHandler(*this);
  };
  method().guard->Admit({.method = method().guarded,
                         .credentials = GetCredentials(),
                         .request = exchange().request(),
                         .has_changed = has_changed,
                         .is_fresh = is_fresh_ && !has_changed},
                        *this, then);
}

void CallContext::PostRead(OwnedLane& workers, std::function<void()> task) {
  workers.Submit(
      [this, task = std::move(task)] { IsAbandoned() ? End(StatusOf(Cancelled())) : task(); });
}

// Reserves a little more, so that a growing response seldom comes here.
bool CallContext::ReserveMore(std::size_t response_bytes) {
  if (reservation_.account() == nullptr) {
    reservation_ = rpc::ResponseCharge(account());
  }
  const std::size_t wanted = response_bytes + response_bytes / 16;
  const bool is_admitted = reservation_.TryGrowTo(copies_ * wanted);
  (is_admitted ? reserved_bytes_ : refused_bytes_) = wanted;
  return is_admitted;
}

void CallContext::RetryWithMemory(std::function<void()> task) {
  exchange().DropResponse();
  std::string().swap(encoded_fields_);
  ReturnFreedMemory(reservation_);
  if (!task) {
    task = [this] { Start(); };
  }
  BeginWait([this, task = std::move(task)] { AwaitMemory(task); });
}

// The final size may be unknown. Doubling bounds the work of all attempts.
void CallContext::AwaitMemory(const std::function<void()>& task) {
  awaited_bytes_ = std::max(std::exchange(refused_bytes_, 0), 2 * awaited_bytes_);
  const auto then = [this, task](rpc::ResponseCharge granted) {
    if (granted.account()->is_closed()) {
      return End(rpc::Abandoned());
    }
    reservation_ = std::move(granted);
    reserved_bytes_ = awaited_bytes_;
    Post(task);
  };
  // Freed only once the call waits, so that it competes for this memory too.
  const rpc::ResponseCharge earlier = std::exchange(reservation_, {});
  if (!earlier.account()->Await(copies_ * awaited_bytes_, ticket_, then)) {
    End(rpc::Abandoned());
  }
}

void CallContext::EndRead(const rpc::RpcStatus& status) {
  !status.ok() || Reserve(ResponseBytes()) ? End(status) : RetryWithMemory();
}

// Locks and manual compactions block by design, so their time is no load.
void CallContext::NoteLoad(const BoundMethod& counted, const google::protobuf::Message& request,
                           bool is_ok, std::chrono::nanoseconds latency) {
  const bool is_timed = counted.row.group != RequestGroup::kOther;
  const bool has_response = is_ok && &counted == &method();
  const LoadAmount amount{.requests = 1,
                          .bytes_in = static_cast<double>(request.ByteSizeLong()),
                          .bytes_out = has_response ? static_cast<double>(ResponseBytes()) : 0,
                          .seconds = is_timed ? std::chrono::duration<double>(latency).count() : 0};
  counted.counts->load().Note(amount, [&] {
    RequestKey found = KeyOfRequest(request);
    return LoadSource{.method = counted.row.name(),
                      .client = GetCredentials().address,
                      .user = access_.user(),
                      .key = std::move(found.key),
                      .keyspace = std::move(found.keyspace)};
  });
}

}  // namespace firn::server
