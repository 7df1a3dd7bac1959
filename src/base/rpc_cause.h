// SPDX-License-Identifier: Apache-2.0
//
// Why a firn.v1 call failed, and whether it was applied. These mirror Cause and Effect in kv.proto,
// which documents the values, for the transport and the client library, which have no generated
// code. docs/reference/errors.md is generated from kCauses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "firn/result.h"

namespace firn::rpc {

inline constexpr const char* kCauseTrailer = "firn-cause";
inline constexpr const char* kEffectTrailer = "firn-effect";

enum class Cause : std::uint8_t {
  kUnspecified,
  kInvalidRequest,
  kReservedKey,
  kKeyTooLarge,
  kWriteTooLarge,
  kTooManyOperations,
  kMessageTooLarge,
  kMetadataTooLarge,
  kResponseTooLarge,
  kTooManyKeyspaces,
  kUnknownMethod,
  kUnsupported,
  kClusterLevelTooLow,
  kOtherCluster,
  kNoIdentity,
  kInvalidToken,
  kLoginFailed,
  kUsersDisabled,
  kTooManyLogins,
  kPermissionDenied,
  kNotLeader,
  kNoLeader,
  kUnconfirmed,
  kTooStale,
  kNotAMember,
  kNodeStopping,
  kNodeFailed,
  kDataCorrupt,
  kNoSpace,
  kArchiveUnavailable,
  kClocksDisagree,
  kBusy,
  kNoMemory,
  kKeysHeld,
  kTooManySnapshots,
  kTooManyCalls,
  kSlowClient,
  kCancelled,
  kConflict,
  kKeyspaceNotFound,
  kSessionExpired,
  kResultForgotten,
  kSnapshotLost,
  kChangesLost,
  kMembershipRefused,
  kNotRun,
  kIdOfOtherCommits,
  kInvalidAdd,
};

enum class Effect : std::uint8_t { kUnspecified, kPossiblyApplied, kNotApplied, kNeverApplied };

struct CauseRow {
  std::string_view name;
  // What the library returns if the failure outlasts its retries, unless a write may be applied.
  ErrorCode error;
};

// In the order of Cause.
inline constexpr CauseRow kCauses[] = {
    {"CAUSE_UNSPECIFIED", ErrorCode::kUnavailable},
    {"CAUSE_INVALID_REQUEST", ErrorCode::kInvalidArgument},
    {"CAUSE_RESERVED_KEY", ErrorCode::kInvalidArgument},
    {"CAUSE_KEY_TOO_LARGE", ErrorCode::kInvalidArgument},
    {"CAUSE_WRITE_TOO_LARGE", ErrorCode::kInvalidArgument},
    {"CAUSE_TOO_MANY_OPERATIONS", ErrorCode::kInvalidArgument},
    {"CAUSE_MESSAGE_TOO_LARGE", ErrorCode::kInvalidArgument},
    {"CAUSE_METADATA_TOO_LARGE", ErrorCode::kInvalidArgument},
    {"CAUSE_RESPONSE_TOO_LARGE", ErrorCode::kInvalidArgument},
    {"CAUSE_TOO_MANY_KEYSPACES", ErrorCode::kInvalidArgument},
    {"CAUSE_UNKNOWN_METHOD", ErrorCode::kUnsupported},
    {"CAUSE_UNSUPPORTED", ErrorCode::kUnsupported},
    {"CAUSE_CLUSTER_LEVEL_TOO_LOW", ErrorCode::kUnsupported},
    {"CAUSE_OTHER_CLUSTER", ErrorCode::kUnavailable},
    {"CAUSE_NO_IDENTITY", ErrorCode::kInvalidArgument},
    {"CAUSE_INVALID_TOKEN", ErrorCode::kInvalidArgument},
    {"CAUSE_LOGIN_FAILED", ErrorCode::kInvalidArgument},
    {"CAUSE_USERS_DISABLED", ErrorCode::kInvalidArgument},
    {"CAUSE_TOO_MANY_LOGINS", ErrorCode::kUnavailable},
    {"CAUSE_PERMISSION_DENIED", ErrorCode::kInvalidArgument},
    {"CAUSE_NOT_LEADER", ErrorCode::kUnavailable},
    {"CAUSE_NO_LEADER", ErrorCode::kUnavailable},
    {"CAUSE_UNCONFIRMED", ErrorCode::kUnavailable},
    {"CAUSE_TOO_STALE", ErrorCode::kUnavailable},
    {"CAUSE_NOT_A_MEMBER", ErrorCode::kUnavailable},
    {"CAUSE_NODE_STOPPING", ErrorCode::kUnavailable},
    {"CAUSE_NODE_FAILED", ErrorCode::kUnavailable},
    {"CAUSE_DATA_CORRUPT", ErrorCode::kCorruption},
    {"CAUSE_NO_SPACE", ErrorCode::kNoSpace},
    {"CAUSE_ARCHIVE_UNAVAILABLE", ErrorCode::kUnavailable},
    {"CAUSE_CLOCKS_DISAGREE", ErrorCode::kUnavailable},
    {"CAUSE_BUSY", ErrorCode::kUnavailable},
    {"CAUSE_NO_MEMORY", ErrorCode::kUnavailable},
    {"CAUSE_KEYS_HELD", ErrorCode::kUnavailable},
    {"CAUSE_TOO_MANY_SNAPSHOTS", ErrorCode::kUnavailable},
    {"CAUSE_TOO_MANY_CALLS", ErrorCode::kUnavailable},
    {"CAUSE_SLOW_CLIENT", ErrorCode::kUnavailable},
    {"CAUSE_CANCELLED", ErrorCode::kUnavailable},
    {"CAUSE_CONFLICT", ErrorCode::kConflict},
    {"CAUSE_KEYSPACE_NOT_FOUND", ErrorCode::kNotFound},
    {"CAUSE_SESSION_EXPIRED", ErrorCode::kUnknownOutcome},
    {"CAUSE_RESULT_FORGOTTEN", ErrorCode::kUnknownOutcome},
    {"CAUSE_SNAPSHOT_LOST", ErrorCode::kSnapshotLost},
    {"CAUSE_CHANGES_LOST", ErrorCode::kNotFound},
    {"CAUSE_MEMBERSHIP_REFUSED", ErrorCode::kInvalidArgument},
    {"CAUSE_NOT_RUN", ErrorCode::kUnavailable},
    {"CAUSE_ID_OF_OTHER_COMMITS", ErrorCode::kUnknownOutcome},
    {"CAUSE_INVALID_ADD", ErrorCode::kInvalidArgument},
};

// In the order of Effect.
inline constexpr std::string_view kEffectNames[] = {"EFFECT_UNSPECIFIED", "EFFECT_POSSIBLY_APPLIED",
                                                    "EFFECT_NOT_APPLIED", "EFFECT_NEVER_APPLIED"};

constexpr const CauseRow& RowOf(Cause cause) { return kCauses[static_cast<std::size_t>(cause)]; }
constexpr std::string_view Name(Cause cause) { return RowOf(cause).name; }
constexpr std::string_view Name(Effect effect) {
  return kEffectNames[static_cast<std::size_t>(effect)];
}

}  // namespace firn::rpc
