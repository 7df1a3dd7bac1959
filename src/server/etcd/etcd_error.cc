// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_error.h"

#include <string>

#include "base/descriptor_shortage.h"
#include "env/descriptor_table.h"
#include "limits/limit.h"
#include "server/member/rpc_error.h"

namespace firn::server {

rpc::RpcStatus StatusOf(etcd::TxnError error) {
  using enum etcd::TxnError;
  const auto failed = [](const char* text) {
    return rpc::RpcStatus{rpc::RpcCode::kFailedPrecondition, text};
  };
  switch (error) {
    case kNone: return rpc::RpcStatus{};
    case kKeyNotFound: return {rpc::RpcCode::kInvalidArgument, "etcdserver: key not found"};
    case kLeaseNotFound: return {rpc::RpcCode::kNotFound, "etcdserver: requested lease not found"};
    case kLeaseExists:
      return {rpc::RpcCode::kFailedPrecondition, "etcdserver: lease already exists"};
    case kCompacted:
      return {rpc::RpcCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
    case kFutureRevision:
      return {rpc::RpcCode::kOutOfRange,
              "etcdserver: mvcc: required revision is a future revision"};
    case kTooManyKeys:
      NoteLimitReached(Limit::kDeletedKeys);
      return {rpc::RpcCode::kInvalidArgument,
              "etcdserver: too many keys to delete at once: split the range into smaller ones"};
    case kAuthChanged:
      return {rpc::RpcCode::kInvalidArgument, "etcdserver: revision of auth store is old"};
    case kInvalidAuthChange:
      return {rpc::RpcCode::kInvalidArgument, "etcdserver: invalid auth management"};
    case kUserExists: return failed("etcdserver: user name already exists");
    case kUserNotFound: return failed("etcdserver: user name not found");
    case kRoleExists: return failed("etcdserver: role name already exists");
    case kRoleNotFound: return failed("etcdserver: role name not found");
    case kRoleNotGranted: return failed("etcdserver: role is not granted to the user");
    case kPermissionNotGranted: return failed("etcdserver: permission is not granted to the role");
    case kRevisionExists:
      return failed("the cluster already has these revisions: import into an empty one");
    case kNoSpace: return kErrNoSpace;
    case kCorrupt: return {rpc::RpcCode::kDataLoss, "etcdserver: corrupt cluster"};
    case kAlarmNotActive: return rpc::RpcStatus{};  // Disarming is idempotent.
    case kTooManyAlarms:
      NoteLimitReached(Limit::kAlarms);
      return failed("etcdserver: too many active alarms: disarm some first");
    case kNoRootUser: return failed("etcdserver: root user does not exist");
    case kNoRootRole: return failed("etcdserver: root user does not have root role");
  }
  return kErrUnhealthy;
}

rpc::RpcStatus StatusOf(Access::Denial denial) {
  switch (denial) {
    case Access::Denial::kNone: return rpc::RpcStatus{};
    case Access::Denial::kNobody: return kErrEmptyUser;
    case Access::Denial::kBadToken:
      return {rpc::RpcCode::kUnauthenticated, "etcdserver: invalid auth token"};
    case Access::Denial::kOldRevision: return StatusOf(etcd::TxnError::kAuthChanged);
    case Access::Denial::kDenied: return kErrDenied;
    case Access::Denial::kStranger: return {rpc::RpcCode::kPermissionDenied, kStrangerDenied};
  }
  return kErrUnhealthy;
}

namespace {

// "request timed out" means that a write's outcome is unknown.
rpc::RpcStatus EtcdErrorOf(CommandStatus status) {
  switch (status) {
    case CommandStatus::kDone: return rpc::RpcStatus{};
    case CommandStatus::kNotLeader: return kErrNoLeader;
    case CommandStatus::kOverloaded: return kErrTooManyRequests;
    case CommandStatus::kUnknown: return kErrTimeout;
    case CommandStatus::kStopped: return kErrStopped;
    case CommandStatus::kRefused: return kErrRequestTooLarge;
    case CommandStatus::kFull:
      return posix::LacksDescriptors()
                 ? rpc::RpcStatus{rpc::RpcCode::kResourceExhausted,
                                  std::string("etcdserver: ") + kDescriptorShortage}
                 : kErrNoSpace;
    case CommandStatus::kTooStale: return kErrTimeout;
    case CommandStatus::kUnfit: return kErrUnfit;
    case CommandStatus::kColdRows: return kErrColdRows;
  }
  return kErrUnhealthy;
}

}  // namespace

// The cause reaches only a client that logs in on the port of firn.v1.
rpc::RpcStatus EtcdStatusOf(CommandStatus status) {
  rpc::RpcStatus error = EtcdErrorOf(status);
  error.cause = error.ok() ? rpc::Cause::kUnspecified : CauseOf(status);
  return error;
}

rpc::RpcStatus EtcdStatusOf(const Error& error) {
  const rpc::RpcCode code =
      error.code == ErrorCode::kCorruption ? rpc::RpcCode::kDataLoss : rpc::RpcCode::kUnavailable;
  return rpc::Interrupted(code, CauseOf(error), "etcdserver: " + error.Describe());
}

rpc::RpcStatus NotImplemented(const char* what) {
  return {rpc::RpcCode::kUnimplemented, std::string("etcdserver: firn does not support ") + what};
}

}  // namespace firn::server
