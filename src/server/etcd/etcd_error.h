// SPDX-License-Identifier: Apache-2.0
//
// Error statuses and response encoding for the etcd API. Clients identify errors by their text, so
// the text is part of the interface.
#pragma once

#include "etcd/store.h"
#include "firn/result.h"
#include "replica/types/requests.h"
#include "rpc/rpc_status.h"
#include "server/access/access.h"

namespace firn::server {

// A compile-time RpcStatus. Errors that the store reports are etcd::TxnError instead.
struct ConstStatus {
  RpcCode code;
  const char* message;

  operator RpcStatus() const { return {code, message}; }
};

inline constexpr ConstStatus kErrEmptyKey{RpcCode::kInvalidArgument,
                                          "etcdserver: key is not provided"};
inline constexpr ConstStatus kErrValueProvided{RpcCode::kInvalidArgument,
                                               "etcdserver: value is provided"};
inline constexpr ConstStatus kErrLeaseProvided{RpcCode::kInvalidArgument,
                                               "etcdserver: lease is provided"};
inline constexpr ConstStatus kErrTooManyOperations{
    RpcCode::kInvalidArgument, "etcdserver: too many operations in txn request"};
inline constexpr ConstStatus kErrDuplicateKey{RpcCode::kInvalidArgument,
                                              "etcdserver: duplicate key given in txn request"};
inline constexpr ConstStatus kErrInvalidSort{RpcCode::kInvalidArgument,
                                             "etcdserver: invalid sort option"};
inline constexpr ConstStatus kErrInvalidCompare{RpcCode::kInvalidArgument,
                                                "etcdserver: invalid comparison in txn request"};
inline constexpr ConstStatus kErrRequestTooLarge{RpcCode::kInvalidArgument,
                                                 "etcdserver: request is too large"};
inline constexpr ConstStatus kErrNotOneRequest{
    RpcCode::kInvalidArgument, "etcdserver: this method takes exactly one request per call"};
inline constexpr ConstStatus kErrLeaseTtlTooLarge{RpcCode::kOutOfRange,
                                                  "etcdserver: too large lease TTL"};
inline constexpr ConstStatus kErrTooManyRequests{RpcCode::kResourceExhausted,
                                                 "etcdserver: too many requests"};
inline constexpr ConstStatus kErrNoSpace{RpcCode::kResourceExhausted,
                                         "etcdserver: mvcc: database space exceeded"};
inline constexpr ConstStatus kErrNoLeader{RpcCode::kUnavailable, "etcdserver: no leader"};
inline constexpr ConstStatus kErrTimeout{RpcCode::kUnavailable, "etcdserver: request timed out"};
inline constexpr ConstStatus kErrStopped{RpcCode::kUnavailable, "etcdserver: server stopped"};
inline constexpr ConstStatus kErrNotLeader{RpcCode::kFailedPrecondition, "etcdserver: not leader"};
inline constexpr ConstStatus kErrBadTransferee{RpcCode::kFailedPrecondition,
                                               "etcdserver: bad leader transferee"};
inline constexpr ConstStatus kErrMemberNotFound{RpcCode::kNotFound, "etcdserver: member not found"};
inline constexpr ConstStatus kErrMemberNotLearner{RpcCode::kFailedPrecondition,
                                                  "etcdserver: can only promote a learner member"};
inline constexpr ConstStatus kErrTooFewMembers{
    RpcCode::kFailedPrecondition,
    "etcdserver: re-configuration failed due to not enough started members"};
inline constexpr ConstStatus kErrLearnerNotReady{
    RpcCode::kFailedPrecondition,
    "etcdserver: can only promote a learner member which is in sync with leader"};
inline constexpr ConstStatus kErrUnhealthy{RpcCode::kUnavailable, "etcdserver: unhealthy cluster"};
inline constexpr ConstStatus kErrEmptyUser{RpcCode::kInvalidArgument,
                                           "etcdserver: user name is empty"};
inline constexpr ConstStatus kErrEmptyRole{RpcCode::kInvalidArgument,
                                           "etcdserver: role name is empty"};
inline constexpr ConstStatus kErrDenied{RpcCode::kPermissionDenied,
                                        "etcdserver: permission denied"};
inline constexpr ConstStatus kErrAuthFailed{
    RpcCode::kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
inline constexpr ConstStatus kErrNoPasswordUser{
    RpcCode::kUnknown, "auth: authentication failed, password was given for no password user"};
inline constexpr ConstStatus kErrAuthNotEnabled{RpcCode::kFailedPrecondition,
                                                "etcdserver: authentication is not enabled"};
inline constexpr ConstStatus kErrNoPermissionGiven{RpcCode::kInvalidArgument,
                                                   "etcdserver: permission not given"};

// Maps kNone to OK.
RpcStatus StatusOf(etcd::TxnError error);
// Maps kNone to OK.
RpcStatus StatusOf(Access::Denial denial);
// Maps kDone to OK.
RpcStatus EtcdStatusOf(CommandStatus status);
// For disk and engine errors.
RpcStatus EtcdStatusOf(const Error& error);
// For etcd features that Firn lacks. `what` should suggest an alternative.
RpcStatus NotImplemented(const char* what);

}  // namespace firn::server
