// SPDX-License-Identifier: Apache-2.0
//
// The peer port as an adapter of the membership machine (docs/internals/protocol/peer.md, "Calls").
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "cluster/cluster_settings.h"
#include "cluster/membership/membership_runner.h"
#include "firn/result.h"
#include "peer/peer_transport.h"

namespace firn::cluster {

// Blocks for a few seconds at most for each address. `reach` is that of `call.member`.
Result<PeerReply> CallPeerPort(const ClusterSettings& config, const Call& call,
                               const PeerReach& reach, const std::atomic<bool>& is_cancelled);

// A member's handler for PeerEvents::call.
bool AnswerPeerCall(MembershipRunner& runner, const std::function<std::string()>& summary,
                    const PeerCall& call);

// The port of a node whose replica has not started. It is open until it is destroyed.
class WaitingPeerPort {
 public:
  // See action::OpenPort.
  Result<void> Open(PeerTransportConfig config, const action::OpenPort& port,
                    MembershipRunner& runner) FIRN_EXCLUDES(mutex_);

 private:
  Mutex mutex_;
  std::string reply_ FIRN_GUARDED_BY(mutex_);
  std::unique_ptr<PeerTransport> transport_;
};

}  // namespace firn::cluster
