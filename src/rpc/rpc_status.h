// SPDX-License-Identifier: Apache-2.0
//
// The outcome of a call, as gRPC defines it.
#pragma once

#include <string>
#include <utility>

#include "base/rpc_cause.h"
#include "base/rpc_code.h"
#include "limits/limit_cause.h"

namespace firn::rpc {

struct RpcStatus {
  RpcCode code = RpcCode::kOk;
  std::string message{};
  MetadataList trailers{};
  // Every failure on the port of firn.v1 has these (I-S18). Other ports do not send them.
  Cause cause = Cause::kUnspecified;
  Effect effect = Effect::kPossiblyApplied;

  bool ok() const { return code == RpcCode::kOk; }
};

// A failure before the request could have any effect.
inline RpcStatus Refused(RpcCode code, Cause cause, std::string message,
                         MetadataList trailers = {}) {
  return {code, std::move(message), std::move(trailers), cause, Effect::kNotApplied};
}

// Counts the limit, too.
inline RpcStatus RefusedAtLimit(Limit limit, std::string message) {
  NoteLimitReached(limit);
  return Refused(RpcCode::kResourceExhausted, CauseOf(limit), std::move(message));
}

// The end of a call whose handler may have run, or may still be running.
inline RpcStatus Interrupted(RpcCode code, Cause cause, std::string message = {}) {
  return {code, std::move(message), {}, cause, Effect::kPossiblyApplied};
}

inline RpcStatus Abandoned() { return Interrupted(RpcCode::kCancelled, Cause::kCancelled); }

}  // namespace firn::rpc
