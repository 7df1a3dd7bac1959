// SPDX-License-Identifier: Apache-2.0
#include "client/calls/wire_cause.h"

#include <algorithm>

#include "client/calls/transport.h"

namespace firn::client {
namespace {

enum class Position : std::uint8_t { kAnywhere, kStart, kWhole };

template <typename Meaning>
struct WireText {
  bool IsIn(std::string_view message) const {
    switch (position) {
      case Position::kStart: return message.starts_with(words);
      case Position::kWhole: return message == words;
      case Position::kAnywhere: break;
    }
    return message.contains(words);
  }

  Meaning cause;
  std::string_view words;
  Position position = Position::kAnywhere;
};

constexpr WireText<WireCause> kWireTexts[] = {
    {WireCause::kConnectionClosed, "Socket closed"},
    {WireCause::kConnectionClosed, "Connection reset"},
    {WireCause::kPeerLacksTls, "wrong version number"},
    {WireCause::kPeerNeedsTls, "Trying to connect an http1.x server"},
    {WireCause::kTlsFailed, "handshake failed"},
    {WireCause::kDeadlinePassed, "Deadline Exceeded"},
    {WireCause::kTimedOut, "timed out"},
    {WireCause::kMessageTooLarge, "message larger than max"},
    {WireCause::kUnknownEtcdMethod, "unknown method /etcdserverpb."},
    {WireCause::kAuthError, "auth: "},
    {WireCause::kNoUser, "user name is empty"},
    {WireCause::kInvalidToken, "invalid auth token"},
    {WireCause::kOutdatedToken, "revision of auth store is old"},
    {WireCause::kNoRootUser, "root user does not"},
    {WireCause::kInvalidAuthChange, "invalid auth management"},
    {WireCause::kPermissionDenied, "permission denied"},
    {WireCause::kCompacted, "compacted"},
    {WireCause::kNoLeader, "etcdserver: no leader"},
    {WireCause::kTooManyRequests, "etcdserver: too many requests", Position::kWhole},
    {WireCause::kTxnOverLimit, "too many operations"},
    {WireCause::kTxnOverLimit, "request is too large"},
    {WireCause::kLeaseNotFound, "requested lease not found"},
    {WireCause::kQuotaExceeded, "database space exceeded"},
};

// clients/python/firn/wire_cause.py has the same texts.
constexpr WireText<rpc::Cause> kTextsOfCauses[] = {
    {rpc::Cause::kUnknownMethod, "unknown method /firn.v1."},
    {rpc::Cause::kUnknownMethod, "unknown service firn.v1."},  // Go's gRPC.
    {rpc::Cause::kUnknownMethod, "unknown method /etcdserverpb.Auth/Authenticate"},
    {rpc::Cause::kUnsupported, ", which this member does not know: upgrade it"},
    {rpc::Cause::kClusterLevelTooLow, "DeleteRange needs cluster level"},
    {rpc::Cause::kClusterLevelTooLow, "DatabaseService needs cluster level"},
    {rpc::Cause::kTooManyOperations, "the request has more than ", Position::kStart},
    {rpc::Cause::kMessageTooLarge, "the request is larger than ", Position::kStart},
    {rpc::Cause::kMessageTooLarge, "message larger than max"},
    {rpc::Cause::kMetadataTooLarge, " bytes of metadata, the limit is "},
    {rpc::Cause::kKeysHeld, "other transactions hold these keys"},
    {rpc::Cause::kKeysHeld, "while a transaction holds its keys"},
    {rpc::Cause::kNoSpace, "the leader's disk is full"},
    {rpc::Cause::kNoSpace, "free space on the node's disk"},
    {rpc::Cause::kNoSpace, "(ulimit -n)"},
    {rpc::Cause::kClocksDisagree, "no majority of the voters' clocks agrees"},
    {rpc::Cause::kUsersDisabled, "authentication is not enabled"},
    {rpc::Cause::kPermissionDenied, "permission denied"},
};

// The log's rejections that have no reason of their own.
constexpr std::string_view kTextsOfRejections[] = {
    "no majority of the voters' clocks agrees",
    "are reserved for keyspaces",
    "cannot create a keyspace",
    "an append would exceed the size limit",
};

bool HasCodes(const Attempt& attempt) { return attempt.detail.effect != rpc::Effect::kUnspecified; }

}  // namespace

rpc::Cause CauseOf(const Attempt& attempt) {
  if (HasCodes(attempt)) {
    return attempt.detail.cause;
  }
  const auto* found = std::ranges::find_if(
      kTextsOfCauses, [&attempt](const auto& known) { return known.IsIn(attempt.text); });
  return found == std::end(kTextsOfCauses) ? rpc::Cause::kUnspecified : found->cause;
}

rpc::Effect EffectOf(const Attempt& attempt) {
  if (HasCodes(attempt)) {
    return attempt.detail.effect;
  }
  const Reason reason = attempt.detail.reason;
  const bool is_refusal = attempt.code == rpc::RpcCode::kFailedPrecondition ||
                          attempt.code == rpc::RpcCode::kInvalidArgument;
  const auto is_in_text = [&attempt](std::string_view words) {
    return attempt.text.contains(words);
  };
  const bool is_rejection = reason == Reason::kConflict || reason == Reason::kKeyspaceNotFound ||
                            (is_refusal && std::ranges::any_of(kTextsOfRejections, is_in_text));
  return is_rejection ? rpc::Effect::kNeverApplied : rpc::Effect::kUnspecified;
}

bool PredatesDatabaseService(const Attempt& attempt) {
  return !HasCodes(attempt) && attempt.text.starts_with("unknown method /firn.v1.DatabaseService/");
}

bool HasCause(std::string_view message, WireCause cause) {
  return std::ranges::any_of(kWireTexts, [&](const WireText<WireCause>& known) {
    return known.cause == cause && known.IsIn(message);
  });
}

}  // namespace firn::client
