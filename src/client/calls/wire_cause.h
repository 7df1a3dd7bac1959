// SPDX-License-Identifier: Apache-2.0
//
// The causes that gRPC, etcd and Firn servers up to 0.5.0 report only as text. wire_cause.cc is the
// one place that knows those texts. Later servers send a cause, so no text of Firn is ever added.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/rpc_cause.h"

namespace firn::client {

struct Attempt;

// Returns the cause that the node sent, or kUnspecified if this version does not know it. Only if
// the node sent none does the text count, and only for the causes that change what a client does.
rpc::Cause CauseOf(const Attempt& attempt);
// Returns kUnspecified if only the reason or the status can tell.
rpc::Effect EffectOf(const Attempt& attempt);
// Whether the node is too old to have DatabaseService.
bool PredatesDatabaseService(const Attempt& attempt);

// Failures that firn.v1 has no cause for.
enum class WireCause : std::uint8_t {
  // The transport, and gRPC's servers.
  kConnectionClosed,
  kPeerLacksTls,
  kPeerNeedsTls,
  kTlsFailed,
  kDeadlinePassed,
  kTimedOut,
  kMessageTooLarge,

  // etcd's API.
  kUnknownEtcdMethod,
  kAuthError,
  kNoUser,
  kInvalidToken,
  kOutdatedToken,
  kNoRootUser,
  kInvalidAuthChange,
  kPermissionDenied,
  kCompacted,
  kNoLeader,
  kTooManyRequests,
  kTxnOverLimit,
  kLeaseNotFound,
  kQuotaExceeded,
};

// One message may have several causes, such as kTlsFailed and kPeerLacksTls.
bool HasCause(std::string_view message, WireCause cause);

}  // namespace firn::client
