// SPDX-License-Identifier: Apache-2.0
//
// Decides a write whose outcome is unknown (docs/reference/protocol.md, "Fences"). A fence is a
// commit with the write's request id that always conflicts. It names no key, so no role, hold or
// full disk stops it. The session remembers the result of whichever reaches the log first, and the
// other gets that result too.
//
// A cluster below level 7 has no commits. There the fence closes the session instead, which stops
// the write as surely, but discards its result.
#pragma once

#include <optional>
#include <string>

#include "base/write_id.h"
#include "client/calls/call_spec.h"
#include "client/calls/failure.h"
#include "firn/write_outcome.h"

namespace firn::client {

inline constexpr MethodInfo kCommitMethod{.path = "/firn.v1.DatabaseService/Commit"};
inline constexpr MethodInfo kCloseSessionMethod{.path = "/firn.v1.KVService/CloseSession"};

std::string EncodeFence(const RequestTag& tag);
std::string EncodeCloseSession(std::uint64_t session);

// Whether this is the remembered result of the request's id, rather than a refusal of one attempt.
// No attempt with that id can then ever write.
bool IsRejectionByLog(const Attempt& attempt);

// The failure of a caller who could not settle a write. Every other kind than kUnknownOutcome would
// read as "not applied", and invite a second write.
Failure StillUnknown(const WriteId& id, const std::string& cause);

// The call that sends one fence.
class FenceCall {
 public:
  explicit FenceCall(const WriteId& id) : tag_{id.session, id.sequence} {}

  // This object must outlive the call.
  CallSpec Spec(Transport& transport);
  // Takes the call's failure, or null if it has succeeded.
  Reply<WriteOutcome> OutcomeOf(const Failure* failure) const;

 private:
  void Review(const Attempt& attempt, Diagnosis& diagnosis);

  const RequestTag tag_;
  bool closes_session_ = false;
  std::optional<WriteOutcome> outcome_;  // If a failed attempt has decided it.
};

}  // namespace firn::client
