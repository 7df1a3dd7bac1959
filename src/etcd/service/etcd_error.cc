// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/etcd_error.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "base/check.h"

namespace firn::server {

namespace {

// The texts must match etcd's, because clients compare them.
struct Named {
  EtcdError error;
  RpcCode code;
  const char* text;
};
constexpr Named kNamed[] = {
    {EtcdError::kEmptyKey, RpcCode::kInvalidArgument, "etcdserver: key is not provided"},
    {EtcdError::kKeyNotFound, RpcCode::kInvalidArgument, "etcdserver: key not found"},
    {EtcdError::kValueProvided, RpcCode::kInvalidArgument, "etcdserver: value is provided"},
    {EtcdError::kLeaseProvided, RpcCode::kInvalidArgument, "etcdserver: lease is provided"},
    {EtcdError::kTooManyOperations, RpcCode::kInvalidArgument,
     "etcdserver: too many operations in txn request"},
    {EtcdError::kDuplicateKey, RpcCode::kInvalidArgument,
     "etcdserver: duplicate key given in txn request"},
    {EtcdError::kInvalidSort, RpcCode::kInvalidArgument, "etcdserver: invalid sort option"},
    {EtcdError::kInvalidCompare, RpcCode::kInvalidArgument,
     "etcdserver: invalid comparison in txn request"},
    {EtcdError::kRequestTooLarge, RpcCode::kInvalidArgument, "etcdserver: request is too large"},
    {EtcdError::kTooManyKeys, RpcCode::kInvalidArgument,
     "etcdserver: too many keys to delete at once: delete the range in parts"},
    {EtcdError::kCompacted, RpcCode::kOutOfRange,
     "etcdserver: mvcc: required revision has been compacted"},
    {EtcdError::kFutureRevision, RpcCode::kOutOfRange,
     "etcdserver: mvcc: required revision is a future revision"},
    {EtcdError::kLeaseNotFound, RpcCode::kNotFound, "etcdserver: requested lease not found"},
    {EtcdError::kLeaseExists, RpcCode::kFailedPrecondition, "etcdserver: lease already exists"},
    {EtcdError::kLeaseTtlTooLarge, RpcCode::kOutOfRange, "etcdserver: too large lease TTL"},
    {EtcdError::kNoSpace, RpcCode::kResourceExhausted, "etcdserver: mvcc: database space exceeded"},
    {EtcdError::kTooManyRequests, RpcCode::kResourceExhausted, "etcdserver: too many requests"},
    {EtcdError::kNoLeader, RpcCode::kUnavailable, "etcdserver: no leader"},
    {EtcdError::kTimeout, RpcCode::kUnavailable, "etcdserver: request timed out"},
    {EtcdError::kStopped, RpcCode::kUnavailable, "etcdserver: server stopped"},
    {EtcdError::kNotLeader, RpcCode::kFailedPrecondition, "etcdserver: not leader"},
    {EtcdError::kBadTransferee, RpcCode::kFailedPrecondition, "etcdserver: bad leader transferee"},
    {EtcdError::kMemberNotFound, RpcCode::kNotFound, "etcdserver: member not found"},
    {EtcdError::kPeerUrlExists, RpcCode::kFailedPrecondition,
     "etcdserver: Peer URLs already exists"},
    {EtcdError::kBadMemberUrls, RpcCode::kInvalidArgument,
     "etcdserver: given member URLs are invalid"},
    {EtcdError::kMemberNotLearner, RpcCode::kFailedPrecondition,
     "etcdserver: can only promote a learner member"},
    {EtcdError::kTooFewMembers, RpcCode::kFailedPrecondition,
     "etcdserver: re-configuration failed due to not enough started members"},
    {EtcdError::kLearnerNotReady, RpcCode::kFailedPrecondition,
     "etcdserver: can only promote a learner member which is in sync with leader"},
    {EtcdError::kUnhealthy, RpcCode::kUnavailable, "etcdserver: unhealthy cluster"},
    {EtcdError::kEmptyUser, RpcCode::kInvalidArgument, "etcdserver: user name is empty"},
    {EtcdError::kEmptyRole, RpcCode::kInvalidArgument, "etcdserver: role name is empty"},
    {EtcdError::kBadToken, RpcCode::kUnauthenticated, "etcdserver: invalid auth token"},
    {EtcdError::kDenied, RpcCode::kPermissionDenied, "etcdserver: permission denied"},
    {EtcdError::kAuthFailed, RpcCode::kInvalidArgument,
     "etcdserver: authentication failed, invalid user ID or password"},
    {EtcdError::kNoPasswordUser, RpcCode::kUnknown,
     "auth: authentication failed, password was given for no password user"},
    {EtcdError::kAuthNotEnabled, RpcCode::kFailedPrecondition,
     "etcdserver: authentication is not enabled"},
    {EtcdError::kNoPermissionGiven, RpcCode::kInvalidArgument, "etcdserver: permission not given"},
};

}  // namespace

RpcStatus StatusOf(EtcdError error) {
  const auto* named = std::ranges::find(kNamed, error, &Named::error);
  FIRN_CHECK(named != std::end(kNamed), static_cast<int>(error));
  return {named->code, named->text};
}

RpcStatus StatusOf(etcd::TxnError refusal) {
  switch (refusal) {
    case etcd::TxnError::kNone: return RpcStatus{};
    case etcd::TxnError::kKeyNotFound: return StatusOf(EtcdError::kKeyNotFound);
    case etcd::TxnError::kLeaseNotFound: return StatusOf(EtcdError::kLeaseNotFound);
    case etcd::TxnError::kLeaseExists: return StatusOf(EtcdError::kLeaseExists);
    case etcd::TxnError::kCompacted: return StatusOf(EtcdError::kCompacted);
    case etcd::TxnError::kFutureRevision: return StatusOf(EtcdError::kFutureRevision);
    case etcd::TxnError::kTooManyKeys: return StatusOf(EtcdError::kTooManyKeys);
    case etcd::TxnError::kAuthChanged:
      return {RpcCode::kInvalidArgument, "etcdserver: revision of auth store is old"};
    case etcd::TxnError::kInvalidAuthChange:
      return {RpcCode::kInvalidArgument, "etcdserver: invalid auth management"};
    default: break;
  }
  const auto failed = [](const char* text) {
    return RpcStatus{RpcCode::kFailedPrecondition, text};
  };
  switch (refusal) {
    case etcd::TxnError::kUserExists: return failed("etcdserver: user name already exists");
    case etcd::TxnError::kUserNotFound: return failed("etcdserver: user name not found");
    case etcd::TxnError::kRoleExists: return failed("etcdserver: role name already exists");
    case etcd::TxnError::kRoleNotFound: return failed("etcdserver: role name not found");
    case etcd::TxnError::kRoleNotGranted:
      return failed("etcdserver: role is not granted to the user");
    case etcd::TxnError::kPermissionNotGranted:
      return failed("etcdserver: permission is not granted to the role");
    case etcd::TxnError::kRevisionExists:
      return failed("the cluster has these revisions already: import into an empty one");
    case etcd::TxnError::kNoRootUser: return failed("etcdserver: root user does not exist");
    case etcd::TxnError::kNoRootRole:
      return failed("etcdserver: root user does not have root role");
    default: return StatusOf(EtcdError::kUnhealthy);
  }
}

RpcStatus StatusOf(Access::Denial denial) {
  switch (denial) {
    case Access::Denial::kNone: return RpcStatus{};
    case Access::Denial::kNobody: return StatusOf(EtcdError::kEmptyUser);
    case Access::Denial::kBadToken: return StatusOf(EtcdError::kBadToken);
    case Access::Denial::kDenied: return StatusOf(EtcdError::kDenied);
  }
  return StatusOf(EtcdError::kUnhealthy);
}

// "request timed out" means that a write's outcome is unknown.
RpcStatus EtcdStatusOf(CommandStatus status) {
  switch (status) {
    case CommandStatus::kDone: return RpcStatus{};
    case CommandStatus::kNotLeader: return StatusOf(EtcdError::kNoLeader);
    case CommandStatus::kOverloaded: return StatusOf(EtcdError::kTooManyRequests);
    case CommandStatus::kUnknown: return StatusOf(EtcdError::kTimeout);
    case CommandStatus::kStopped: return StatusOf(EtcdError::kStopped);
    case CommandStatus::kRefused: return StatusOf(EtcdError::kRequestTooLarge);
    case CommandStatus::kFull: return StatusOf(EtcdError::kNoSpace);
    case CommandStatus::kTooStale: return StatusOf(EtcdError::kTimeout);
  }
  return StatusOf(EtcdError::kUnhealthy);
}

RpcStatus EtcdStatusOf(const Error& error) {
  const RpcCode code =
      error.code == ErrorCode::kCorruption ? RpcCode::kDataLoss : RpcCode::kUnavailable;
  return {code, "etcdserver: " + error.Describe()};
}

RpcStatus NotImplemented(const char* what) {
  return {RpcCode::kUnimplemented, std::string("etcdserver: firn has no ") + what};
}

}  // namespace firn::server
