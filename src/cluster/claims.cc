// SPDX-License-Identifier: Apache-2.0
#include "cluster/claims.h"

#include <atomic>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "cluster/takeover/member_folder.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "replica/node/node_directory.h"

namespace firn::cluster {

namespace {

constexpr std::string_view kClaimFileName = "CLAIMED";

}  // namespace

Result<std::string> ListenForCallers(const LocalNode& node, PeerTransportConfig peer_config,
                                     std::chrono::milliseconds duration) {
  const Clock& clock = node.scheduler.clock();
  const std::chrono::nanoseconds deadline = clock.Now() + duration;
  std::atomic<bool> is_claimed = false;
  std::string caller;  // Owned by the transport's thread until Stop.
  const auto on_claim = [&](const std::string& by) {
    if (!is_claimed.exchange(true)) {
      caller = by;
    }
  };
  FIRN_TRY_ASSIGN(const auto transport, PeerTransport::Listen(std::move(peer_config)));
  transport->Start({.receive = [](NodeId, PeerMessageKind, const std::string&) {},
                    .unreachable = [](NodeId) {},
                    .claimed = on_claim});
  while (!is_claimed && clock.Now() < deadline && !node.is_stopping()) {
    node.scheduler.Pause(kStopPollInterval);
  }
  transport->Stop();
  return caller;
}

void RecordClaim(const ClusterSettings& config, const std::string& by,
                 const ClaimHandler& on_claim) {
  const std::string& data = config.data;
  if (ReadWholeFile(*PosixFileSystem(), JoinPath(data, kRecoveredFileName))) {
    return;  // The node was recovered from that cluster, which still has live members.
  }
  if (!on_claim(by)) {
    return;
  }
  const std::string rejoin =
      config.acts_as_etcd ? " and add the member again" : " and start it with --join";
  net::Log(
      net::LogLevel::kError, "rejecting all requests",
      {{"why", by + " considers this node a member: if this node lost its disk, stop it, empty " +
                   FolderToDiscard(data) + rejoin +
                   "; otherwise remove it from that cluster and restart it"}});
  if (const Result<void> noted = ReplaceFile(JoinPath(data, kClaimFileName), by); !noted) {
    net::Log(net::LogLevel::kWarning, "cannot persist the claim for the next startup",
             {{"why", noted.error().context}});
  }
}

Result<void> RecheckClaim(const LocalNode& node, PeerTransportConfig peer_config,
                          const ClaimHandler& on_claim) {
  const std::string path = JoinPath(node.config.data, kClaimFileName);
  if (!ReadWholeFile(*PosixFileSystem(), path)) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::string by,
                  ListenForCallers(node, std::move(peer_config), kLongListen));
  if (by.empty()) {
    return PosixFileSystem()->Delete(path);
  }
  RecordClaim(node.config, by, on_claim);
  return {};
}

}  // namespace firn::cluster
