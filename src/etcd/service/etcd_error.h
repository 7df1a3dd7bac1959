// SPDX-License-Identifier: Apache-2.0
//
// How calls of etcd's API fail. Clients of etcd know errors by their text, so that is part of the
// interface.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>

#include "etcd/store.h"
#include "firn/result.h"
#include "replica/requests.h"
#include "rpc/wire_format.h"
#include "server/services/access_control.h"

namespace firn::server {

// --- Etcd error.

enum class EtcdError : std::uint8_t {
  kEmptyKey,
  kKeyNotFound,
  kValueProvided,
  kLeaseProvided,
  kTooManyOperations,
  kDuplicateKey,
  kInvalidSort,
  kInvalidCompare,
  kRequestTooLarge,
  kTooManyKeys,
  kCompacted,
  kFutureRevision,
  kLeaseNotFound,
  kLeaseExists,
  kLeaseTtlTooLarge,
  kNoSpace,
  kTooManyRequests,
  kNoLeader,
  kTimeout,
  kStopped,
  kNotLeader,
  kBadTransferee,
  kMemberNotFound,
  kPeerUrlExists,
  kBadMemberUrls,
  kMemberNotLearner,
  kTooFewMembers,
  kLearnerNotReady,
  kUnhealthy,
  kEmptyUser,
  kEmptyRole,
  kBadToken,
  kDenied,
  kAuthFailed,
  kNoPasswordUser,
  kAuthNotEnabled,
  kNoPermissionGiven,
};

RpcStatus StatusOf(EtcdError error);
// Of kNone it is OK.
RpcStatus StatusOf(etcd::TxnError refusal);
// Of kNone it is OK.
RpcStatus StatusOf(Access::Denial denial);
// Of kDone it is OK.
RpcStatus EtcdStatusOf(CommandStatus status);
// Of what the disk or the engine says.
RpcStatus EtcdStatusOf(const Error& error);
// What etcd has and Firn has not; the text says what to do.
RpcStatus NotImplemented(const char* what);

// --- Wire message.

inline Rope Encode(const google::protobuf::MessageLite& message) {
  return Rope(message.SerializeAsString());
}

}  // namespace firn::server
