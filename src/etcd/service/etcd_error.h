// SPDX-License-Identifier: Apache-2.0
//
// Error statuses and response encoding for the etcd API. Clients identify errors by their text, so
// the text is part of the interface.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>

#include "etcd/store.h"
#include "firn/result.h"
#include "replica/requests.h"
#include "rpc/wire_format.h"
#include "server/services/access_control.h"

namespace firn::server {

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
// Maps kNone to OK.
RpcStatus StatusOf(etcd::TxnError refusal);
// Maps kNone to OK.
RpcStatus StatusOf(Access::Denial denial);
// Maps kDone to OK.
RpcStatus EtcdStatusOf(CommandStatus status);
// For disk and engine errors.
RpcStatus EtcdStatusOf(const Error& error);
// For etcd features that Firn lacks. `what` should suggest an alternative.
RpcStatus NotImplemented(const char* what);

inline Rope Encode(const google::protobuf::MessageLite& message) {
  return Rope(message.SerializeAsString());
}

}  // namespace firn::server
