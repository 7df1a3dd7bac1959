// SPDX-License-Identifier: Apache-2.0
//
// The causes that gRPC, etcd and released Firn servers report only as text. wire_cause.cc is the
// one place that knows those texts. A new cause in firn.v1 gets an ErrorDetail reason instead.
#pragma once

#include <cstdint>
#include <string_view>

namespace firn::client {

enum class WireCause : std::uint8_t {
  // The transport, and gRPC's servers.
  kConnectionClosed,
  kPeerLacksTls,
  kPeerNeedsTls,
  kTlsFailed,
  kDeadlinePassed,
  kTimedOut,
  kMessageTooLarge,

  // Released servers.
  kUnknownFirnMethod,
  kUnknownDatabaseMethod,
  kUnknownEtcdMethod,
  kLevelLacksDeleteRange,
  kLevelLacksDatabase,
  kRequestOverLimit,
  kKeysHeld,
  kOutOfSpace,
  kClocksDisagree,
  kRejectedByLog,  // The session remembers this failure as the result of the request's id.

  // etcd's API.
  kAuthError,
  kAuthDisabled,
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
};

// One message may have several causes, such as kTlsFailed and kPeerLacksTls.
bool HasCause(std::string_view message, WireCause cause);

}  // namespace firn::client
