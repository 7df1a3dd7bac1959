// SPDX-License-Identifier: Apache-2.0
//
// Decides a write whose outcome is unknown (docs/reference/protocol.md, "Fences"). A fence is a
// commit with the write's request id that always conflicts. It names no key, so no role, hold or
// full disk stops it. The session remembers the result of whichever reaches the log first, and the
// other gets that result too.
//
// A cluster below level 7 has no commits. There the fence closes the session instead, which stops
// the write as surely, but discards its result.
//
// The commits of an Exchange are fenced by another Exchange, which returns all their outcomes. If a
// member or a proxy lacks that method, a plain fence still stops them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/write_id.h"
#include "client/calls/call_spec.h"
#include "client/calls/failure.h"
#include "client/calls/verdict.h"

namespace firn::client {

inline constexpr MethodInfo kCommitMethod{.path = "/firn.v1.DatabaseService/Commit"};
inline constexpr MethodInfo kExchangeMethod{.path = "/firn.v1.DatabaseService/Exchange"};
inline constexpr MethodInfo kCloseSessionMethod{.path = "/firn.v1.KVService/CloseSession"};

std::string EncodeFence(const RequestTag& tag);
std::string EncodeCloseSession(std::uint64_t session);

// Whether the member, its cluster's level or a proxy rules out the method. This is for methods that
// need no permission, so only a proxy that passes some methods denies them.
bool LacksMethod(const Attempt& attempt);

// Whether this is the remembered result of the request's id, rather than a refusal of one attempt.
// No attempt with that id can then ever write.
bool IsRejectionByLog(const Attempt& attempt);

// The failure of a caller who could not settle a write. Every other kind than kUnknownOutcome would
// read as "not applied", and invite a second write.
Failure StillUnknown(const WriteId& id, const std::string& cause);

// The call that sends one fence.
class FenceCall : public std::enable_shared_from_this<FenceCall> {
 public:
  explicit FenceCall(const WriteId& id)
      : tag_{id.session, id.sequence},
        has_index_(id.index.has_value()),
        means_(has_index_ ? Means::kExchange : Means::kCommit) {}

  // The result shares this object, because a caller may unwind while its call goes on.
  CallSpec Spec(Transport& transport);
  // Takes the call's failure, or null if it has succeeded.
  Reply<Verdict> OutcomeOf(const Failure* failure) const;

 private:
  // Each is tried if the cluster lacks the one before it.
  enum class Means : std::uint8_t { kExchange, kCommit, kCloseSession };

  Attempt ReadOutcomes(Attempt attempt);
  void Review(const Attempt& attempt, Diagnosis& diagnosis);

  const RequestTag tag_;
  const bool has_index_;
  Means means_;
  std::vector<bool> applied_{true};
  std::optional<WriteOutcome> outcome_;  // If a failed attempt has decided it.
};

}  // namespace firn::client
