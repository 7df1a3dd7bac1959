// SPDX-License-Identifier: Apache-2.0
#include "server/firn/open_session_call.h"

#include <optional>
#include <utility>
#include <variant>

#include "server/member/session_offset.h"

namespace firn::server {

void OpenSessionCall::Start() {
  offset_ = SessionOffsetOf(service_.replica);
  auto write = std::get<ValidatedWrite>(Validate(request_, service_.limits));
  write.tag.sequence = offset_;
  Submit(service_, call_, std::move(write));
}

void OpenSessionCall::OnOutcome(CallContext& call, const Outcome& outcome) {
  const std::optional<RpcError> error = RpcErrorOf(outcome);
  response_.set_session(SessionIdOf(offset_, outcome.revision));
  error ? Reject(*error) : call.End({});
}

}  // namespace firn::server
