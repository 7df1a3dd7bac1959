// SPDX-License-Identifier: Apache-2.0
#include "client/calls/wire_cause.h"

#include <algorithm>

namespace firn::client {
namespace {

struct WireText {
  enum Position : std::uint8_t { kAnywhere, kStart, kWhole };

  bool IsIn(std::string_view message) const {
    switch (position) {
      case kStart: return message.starts_with(words);
      case kWhole: return message == words;
      case kAnywhere: break;
    }
    return message.find(words) != std::string_view::npos;
  }

  WireCause cause;
  std::string_view words;
  Position position = kAnywhere;
};

constexpr WireText kWireTexts[] = {
    {WireCause::kConnectionClosed, "Socket closed"},
    {WireCause::kConnectionClosed, "Connection reset"},
    {WireCause::kPeerLacksTls, "wrong version number"},
    {WireCause::kPeerNeedsTls, "Trying to connect an http1.x server"},
    {WireCause::kTlsFailed, "handshake failed"},
    {WireCause::kDeadlinePassed, "Deadline Exceeded"},
    {WireCause::kTimedOut, "timed out"},
    {WireCause::kMessageTooLarge, "message larger than max"},
    {WireCause::kUnknownFirnMethod, "unknown method /firn.v1."},
    {WireCause::kUnknownFirnMethod, "unknown service firn.v1."},  // Go's gRPC.
    {WireCause::kUnknownDatabaseMethod, "unknown method /firn.v1.DatabaseService/",
     WireText::kStart},
    {WireCause::kUnknownEtcdMethod, "unknown method /etcdserverpb."},
    {WireCause::kLevelLacksDeleteRange, "DeleteRange needs cluster level"},
    {WireCause::kLevelLacksDatabase, "DatabaseService needs cluster level"},
    {WireCause::kRequestOverLimit, "the request has more than ", WireText::kStart},
    {WireCause::kRequestOverLimit, "the request is larger than ", WireText::kStart},
    {WireCause::kRequestOverLimit, " bytes of metadata, the limit is "},
    {WireCause::kKeysHeld, "other transactions hold these keys"},
    {WireCause::kKeysHeld, "while a transaction holds its keys"},
    {WireCause::kOutOfSpace, "the leader's disk is full"},
    {WireCause::kOutOfSpace, "free space on the node's disk"},
    {WireCause::kOutOfSpace, "(ulimit -n)"},
    {WireCause::kOutOfSpace, "too many snapshots are open"},
    {WireCause::kClocksDisagree, "no majority of the voters' clocks agrees"},
    {WireCause::kRejectedByLog, "no majority of the voters' clocks agrees"},
    {WireCause::kRejectedByLog, "are reserved for keyspaces"},
    {WireCause::kRejectedByLog, "cannot create a keyspace"},
    {WireCause::kRejectedByLog, "an append would exceed the size limit"},
    {WireCause::kAuthDisabled, "authentication is not enabled"},
    {WireCause::kAuthError, "auth: "},
    {WireCause::kNoUser, "user name is empty"},
    {WireCause::kInvalidToken, "invalid auth token"},
    {WireCause::kOutdatedToken, "revision of auth store is old"},
    {WireCause::kNoRootUser, "root user does not"},
    {WireCause::kInvalidAuthChange, "invalid auth management"},
    {WireCause::kPermissionDenied, "permission denied"},
    {WireCause::kCompacted, "compacted"},
    {WireCause::kNoLeader, "etcdserver: no leader"},
    {WireCause::kTooManyRequests, "etcdserver: too many requests", WireText::kWhole},
    {WireCause::kTxnOverLimit, "too many operations"},
    {WireCause::kTxnOverLimit, "request is too large"},
    {WireCause::kLeaseNotFound, "requested lease not found"},
};

}  // namespace

bool HasCause(std::string_view message, WireCause cause) {
  return std::ranges::any_of(kWireTexts, [&](const WireText& known) {
    return known.cause == cause && known.IsIn(message);
  });
}

}  // namespace firn::client
