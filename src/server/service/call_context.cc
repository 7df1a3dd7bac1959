// SPDX-License-Identifier: Apache-2.0
#include "server/service/call_context.h"

#include "server/access/access_guard.h"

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

}  // namespace firn::server
