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
  rpc::RpcCode code;
  const char* message;
  // Set for the refusals of a login, which the port of firn.v1 serves too.
  rpc::Cause cause = rpc::Cause::kUnspecified;

  operator rpc::RpcStatus() const {
    return cause == rpc::Cause::kUnspecified ? rpc::RpcStatus{code, message}
                                             : rpc::Refused(code, cause, message);
  }
};

inline constexpr ConstStatus kErrEmptyKey{rpc::RpcCode::kInvalidArgument,
                                          "etcdserver: key is not provided"};
inline constexpr ConstStatus kErrValueProvided{rpc::RpcCode::kInvalidArgument,
                                               "etcdserver: value is provided"};
inline constexpr ConstStatus kErrLeaseProvided{rpc::RpcCode::kInvalidArgument,
                                               "etcdserver: lease is provided"};
inline constexpr ConstStatus kErrTooManyOperations{
    rpc::RpcCode::kInvalidArgument, "etcdserver: too many operations in txn request"};
inline constexpr ConstStatus kErrDuplicateKey{rpc::RpcCode::kInvalidArgument,
                                              "etcdserver: duplicate key given in txn request"};
inline constexpr ConstStatus kErrInvalidSort{rpc::RpcCode::kInvalidArgument,
                                             "etcdserver: invalid sort option"};
inline constexpr ConstStatus kErrInvalidCompare{rpc::RpcCode::kInvalidArgument,
                                                "etcdserver: invalid comparison in txn request"};
inline constexpr ConstStatus kErrRequestTooLarge{rpc::RpcCode::kInvalidArgument,
                                                 "etcdserver: request is too large"};
inline constexpr ConstStatus kErrNotOneRequest{
    rpc::RpcCode::kInvalidArgument, "etcdserver: this method takes exactly one request per call"};
inline constexpr ConstStatus kErrLeaseTtlTooLarge{rpc::RpcCode::kOutOfRange,
                                                  "etcdserver: too large lease TTL"};
inline constexpr ConstStatus kErrTooManyRequests{rpc::RpcCode::kResourceExhausted,
                                                 "etcdserver: too many requests"};
inline constexpr ConstStatus kErrNoSpace{rpc::RpcCode::kResourceExhausted,
                                         "etcdserver: mvcc: database space exceeded"};
inline constexpr ConstStatus kErrNoLeader{rpc::RpcCode::kUnavailable, "etcdserver: no leader"};
inline constexpr ConstStatus kErrTimeout{rpc::RpcCode::kUnavailable,
                                         "etcdserver: request timed out"};
inline constexpr ConstStatus kErrStopped{rpc::RpcCode::kUnavailable, "etcdserver: server stopped"};
inline constexpr ConstStatus kErrColdRows{rpc::RpcCode::kUnavailable,
                                          "etcdserver: the write had no effect: it reads cold "
                                          "data, and the archive's store is unavailable"};
inline constexpr ConstStatus kErrUnfit{
    rpc::RpcCode::kUnavailable,
    "etcdserver: this member cannot apply writes to its store: try another one"};
// etcd's Go client retries a write on its next endpoint only after this text, which tells it that
// the write had no effect.
inline constexpr ConstStatus kErrUnfitForWrite{rpc::RpcCode::kUnavailable,
                                               "there is no connection available"};
inline constexpr ConstStatus kErrNotLeader{rpc::RpcCode::kFailedPrecondition,
                                           "etcdserver: not leader"};
inline constexpr ConstStatus kErrBadTransferee{rpc::RpcCode::kFailedPrecondition,
                                               "etcdserver: bad leader transferee"};
inline constexpr ConstStatus kErrMemberNotFound{rpc::RpcCode::kNotFound,
                                                "etcdserver: member not found"};
inline constexpr ConstStatus kErrMemberNotLearner{rpc::RpcCode::kFailedPrecondition,
                                                  "etcdserver: can only promote a learner member"};
inline constexpr ConstStatus kErrTooFewMembers{
    rpc::RpcCode::kFailedPrecondition,
    "etcdserver: re-configuration failed due to not enough started members"};
inline constexpr ConstStatus kErrLearnerNotReady{
    rpc::RpcCode::kFailedPrecondition,
    "etcdserver: can only promote a learner member which is in sync with leader"};
inline constexpr ConstStatus kErrUnhealthy{rpc::RpcCode::kUnavailable,
                                           "etcdserver: unhealthy cluster"};
inline constexpr ConstStatus kErrEmptyUser{rpc::RpcCode::kInvalidArgument,
                                           "etcdserver: user name is empty"};
inline constexpr ConstStatus kErrEmptyRole{rpc::RpcCode::kInvalidArgument,
                                           "etcdserver: role name is empty"};
inline constexpr ConstStatus kErrDenied{rpc::RpcCode::kPermissionDenied,
                                        "etcdserver: permission denied"};
inline constexpr ConstStatus kErrAuthFailed{
    rpc::RpcCode::kInvalidArgument,
    "etcdserver: authentication failed, invalid user ID or password", rpc::Cause::kLoginFailed};
inline constexpr ConstStatus kErrNoPasswordUser{
    rpc::RpcCode::kUnknown, "auth: authentication failed, password was given for no password user",
    rpc::Cause::kLoginFailed};
inline constexpr ConstStatus kErrAuthNotEnabled{rpc::RpcCode::kFailedPrecondition,
                                                "etcdserver: authentication is not enabled",
                                                rpc::Cause::kUsersDisabled};
inline constexpr ConstStatus kErrNoPermissionGiven{rpc::RpcCode::kInvalidArgument,
                                                   "etcdserver: permission not given"};

// Maps kNone to OK.
rpc::RpcStatus StatusOf(etcd::TxnError error);
// Maps kNone to OK.
rpc::RpcStatus StatusOf(Access::Denial denial);
// Maps kDone to OK.
rpc::RpcStatus EtcdStatusOf(CommandStatus status);
// For disk and engine errors.
rpc::RpcStatus EtcdStatusOf(const Error& error);
// For etcd features that Firn lacks. `what` should suggest an alternative.
rpc::RpcStatus NotImplemented(const char* what);

}  // namespace firn::server
