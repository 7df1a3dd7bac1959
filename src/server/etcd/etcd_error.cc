// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/etcd_error.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "base/check.h"

namespace firn::server {

using grpc::StatusCode;

namespace {

// As etcd has them: clients compare these texts.
struct Named {
  EtcdError error;
  StatusCode code;
  const char* text;
};
constexpr Named kNamed[] = {
    {EtcdError::kEmptyKey, StatusCode::INVALID_ARGUMENT, "etcdserver: key is not provided"},
    {EtcdError::kKeyNotFound, StatusCode::INVALID_ARGUMENT, "etcdserver: key not found"},
    {EtcdError::kValueProvided, StatusCode::INVALID_ARGUMENT, "etcdserver: value is provided"},
    {EtcdError::kLeaseProvided, StatusCode::INVALID_ARGUMENT, "etcdserver: lease is provided"},
    {EtcdError::kTooManyOperations, StatusCode::INVALID_ARGUMENT,
     "etcdserver: too many operations in txn request"},
    {EtcdError::kDuplicateKey, StatusCode::INVALID_ARGUMENT,
     "etcdserver: duplicate key given in txn request"},
    {EtcdError::kInvalidSort, StatusCode::INVALID_ARGUMENT, "etcdserver: invalid sort option"},
    {EtcdError::kInvalidCompare, StatusCode::INVALID_ARGUMENT,
     "etcdserver: invalid comparison in txn request"},
    {EtcdError::kRequestTooLarge, StatusCode::INVALID_ARGUMENT, "etcdserver: request is too large"},
    {EtcdError::kTooManyKeys, StatusCode::INVALID_ARGUMENT,
     "etcdserver: too many keys to delete at once: delete the range in parts"},
    {EtcdError::kCompacted, StatusCode::OUT_OF_RANGE,
     "etcdserver: mvcc: required revision has been compacted"},
    {EtcdError::kFutureRevision, StatusCode::OUT_OF_RANGE,
     "etcdserver: mvcc: required revision is a future revision"},
    {EtcdError::kLeaseNotFound, StatusCode::NOT_FOUND, "etcdserver: requested lease not found"},
    {EtcdError::kLeaseExists, StatusCode::FAILED_PRECONDITION, "etcdserver: lease already exists"},
    {EtcdError::kLeaseTtlTooLarge, StatusCode::OUT_OF_RANGE, "etcdserver: too large lease TTL"},
    {EtcdError::kNoSpace, StatusCode::RESOURCE_EXHAUSTED,
     "etcdserver: mvcc: database space exceeded"},
    {EtcdError::kTooManyRequests, StatusCode::RESOURCE_EXHAUSTED, "etcdserver: too many requests"},
    {EtcdError::kNoLeader, StatusCode::UNAVAILABLE, "etcdserver: no leader"},
    {EtcdError::kTimeout, StatusCode::UNAVAILABLE, "etcdserver: request timed out"},
    {EtcdError::kStopped, StatusCode::UNAVAILABLE, "etcdserver: server stopped"},
    {EtcdError::kNotLeader, StatusCode::FAILED_PRECONDITION, "etcdserver: not leader"},
    {EtcdError::kBadTransferee, StatusCode::FAILED_PRECONDITION,
     "etcdserver: bad leader transferee"},
    {EtcdError::kMemberNotFound, StatusCode::NOT_FOUND, "etcdserver: member not found"},
    {EtcdError::kPeerUrlExists, StatusCode::FAILED_PRECONDITION,
     "etcdserver: Peer URLs already exists"},
    {EtcdError::kBadMemberUrls, StatusCode::INVALID_ARGUMENT,
     "etcdserver: given member URLs are invalid"},
    {EtcdError::kMemberNotLearner, StatusCode::FAILED_PRECONDITION,
     "etcdserver: can only promote a learner member"},
    {EtcdError::kTooFewMembers, StatusCode::FAILED_PRECONDITION,
     "etcdserver: re-configuration failed due to not enough started members"},
    {EtcdError::kLearnerNotReady, StatusCode::FAILED_PRECONDITION,
     "etcdserver: can only promote a learner member which is in sync with leader"},
    {EtcdError::kUnhealthy, StatusCode::UNAVAILABLE, "etcdserver: unhealthy cluster"},
    {EtcdError::kEmptyUser, StatusCode::INVALID_ARGUMENT, "etcdserver: user name is empty"},
    {EtcdError::kEmptyRole, StatusCode::INVALID_ARGUMENT, "etcdserver: role name is empty"},
    {EtcdError::kBadToken, StatusCode::UNAUTHENTICATED, "etcdserver: invalid auth token"},
    {EtcdError::kDenied, StatusCode::PERMISSION_DENIED, "etcdserver: permission denied"},
    {EtcdError::kAuthFailed, StatusCode::INVALID_ARGUMENT,
     "etcdserver: authentication failed, invalid user ID or password"},
    {EtcdError::kNoPasswordUser, StatusCode::UNKNOWN,
     "auth: authentication failed, password was given for no password user"},
    {EtcdError::kAuthNotEnabled, StatusCode::FAILED_PRECONDITION,
     "etcdserver: authentication is not enabled"},
    {EtcdError::kNoPermissionGiven, StatusCode::INVALID_ARGUMENT,
     "etcdserver: permission not given"},
};

}  // namespace

grpc::Status StatusOf(EtcdError error) {
  const auto* named = std::ranges::find(kNamed, error, &Named::error);
  FIRN_CHECK(named != std::end(kNamed), static_cast<int>(error));
  return {named->code, named->text};
}

grpc::Status StatusOf(etcd::Refusal refusal) {
  switch (refusal) {
    case etcd::Refusal::kNone: return grpc::Status::OK;
    case etcd::Refusal::kKeyNotFound: return StatusOf(EtcdError::kKeyNotFound);
    case etcd::Refusal::kLeaseNotFound: return StatusOf(EtcdError::kLeaseNotFound);
    case etcd::Refusal::kLeaseExists: return StatusOf(EtcdError::kLeaseExists);
    case etcd::Refusal::kCompacted: return StatusOf(EtcdError::kCompacted);
    case etcd::Refusal::kFutureRevision: return StatusOf(EtcdError::kFutureRevision);
    case etcd::Refusal::kTooManyKeys: return StatusOf(EtcdError::kTooManyKeys);
    case etcd::Refusal::kAuthChanged:
      return {StatusCode::INVALID_ARGUMENT, "etcdserver: revision of auth store is old"};
    case etcd::Refusal::kInvalidAuthChange:
      return {StatusCode::INVALID_ARGUMENT, "etcdserver: invalid auth management"};
    default: break;
  }
  const auto failed = [](const char* text) {
    return grpc::Status(StatusCode::FAILED_PRECONDITION, text);
  };
  switch (refusal) {
    case etcd::Refusal::kUserExists: return failed("etcdserver: user name already exists");
    case etcd::Refusal::kUserNotFound: return failed("etcdserver: user name not found");
    case etcd::Refusal::kRoleExists: return failed("etcdserver: role name already exists");
    case etcd::Refusal::kRoleNotFound: return failed("etcdserver: role name not found");
    case etcd::Refusal::kRoleNotGranted:
      return failed("etcdserver: role is not granted to the user");
    case etcd::Refusal::kPermissionNotGranted:
      return failed("etcdserver: permission is not granted to the role");
    case etcd::Refusal::kRevisionExists:
      return failed("the cluster has these revisions already: import into an empty one");
    case etcd::Refusal::kNoRootUser: return failed("etcdserver: root user does not exist");
    case etcd::Refusal::kNoRootRole: return failed("etcdserver: root user does not have root role");
    default: return StatusOf(EtcdError::kUnhealthy);
  }
}

grpc::Status StatusOf(Access::Denial denial) {
  switch (denial) {
    case Access::Denial::kNone: return grpc::Status::OK;
    case Access::Denial::kNobody: return StatusOf(EtcdError::kEmptyUser);
    case Access::Denial::kBadToken: return StatusOf(EtcdError::kBadToken);
    case Access::Denial::kDenied: return StatusOf(EtcdError::kDenied);
  }
  return StatusOf(EtcdError::kUnhealthy);
}

// Whoever hears "request timed out" does not know whether a write was done.
grpc::Status EtcdStatusOf(CommandStatus status) {
  switch (status) {
    case CommandStatus::kDone: return grpc::Status::OK;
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

grpc::Status EtcdStatusOf(const Error& error) {
  const StatusCode code =
      error.code == ErrorCode::kCorruption ? StatusCode::DATA_LOSS : StatusCode::UNAVAILABLE;
  return {code, "etcdserver: " + error.Describe()};
}

grpc::Status NotImplemented(const char* what) {
  return {StatusCode::UNIMPLEMENTED, std::string("etcdserver: firn has no ") + what};
}

}  // namespace firn::server
