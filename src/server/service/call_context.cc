// SPDX-License-Identifier: Apache-2.0
#include "server/service/call_context.h"

#include "server/access/access_guard.h"
#include "server/service/request_key.h"

namespace firn::server {

void CallContext::Authorize(bool has_changed) {
  if (!method().needs_check()) {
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
                         .has_changed = has_changed},
                        *this, then);
}

// Locks and manual compactions block by design, so their time is no load.
void CallContext::NoteLoad(const rpc::RpcStatus& status, std::chrono::nanoseconds latency) {
  const bool is_timed = method().row.group != RequestGroup::kOther;
  const LoadAmount amount{
      .requests = 1,
      .bytes_in = static_cast<double>(exchange().request().ByteSizeLong()),
      .bytes_out = status.ok() ? static_cast<double>(exchange().response().ByteSizeLong()) : 0,
      .seconds = is_timed ? std::chrono::duration<double>(latency).count() : 0};
  method().counts->load().Note(amount, [this] {
    return LoadSource{.method = method().row.name(),
                      .client = GetCredentials().address,
                      .user = access_.user(),
                      .key = KeyOfRequest(exchange().request())};
  });
}

}  // namespace firn::server
