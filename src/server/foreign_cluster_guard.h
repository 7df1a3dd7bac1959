// SPDX-License-Identifier: Apache-2.0
//
// Detects that another cluster considers this node a member. A single node in that position most
// likely lost its disk and founded a new cluster while its peers were down, so it stops serving.
// The CLAIMED file makes the next startup recheck the claim before serving. A node deliberately
// recovered from the other cluster (replica/recovery.h) keeps serving.
#pragma once

#include <functional>
#include <string>

#include "env/scheduler.h"
#include "firn/result.h"
#include "replica/peer/peer_transport.h"
#include "server/services/service_context.h"

namespace firn::server {

class ForeignClusterGuard {
 public:
  // `data` is the node's data directory.
  ForeignClusterGuard(std::string data, Availability& standing)
      : data_(std::move(data)), availability_(standing) {}

  // Records that `by` claims this node as a member.
  void Take(const std::string& by);
  // Rechecks a recorded claim. Call before opening the peer port. `is_stopping` may be null.
  Result<void> Recall(PeerTransportConfig wire, Scheduler& scheduler,
                      const std::function<bool()>& is_stopping);

 private:
  std::string MarkPath() const;

  const std::string data_;
  Availability& availability_;
};

// --- Listening for former peers.
//
// An empty directory without --join means either a new cluster or a lost or unmounted disk. Members
// redial each other constantly, so the node first listens briefly on its peer address.

// Returns the first peer that dials this node as a member of its cluster, or "" if none does within
// the maximum redial interval. `is_stopping` (may be null) ends the wait early. Fails like
// PeerTransport::Listen.
Result<std::string> ListenForCallers(PeerTransportConfig wire, Scheduler& scheduler,
                                     const std::function<bool()>& is_stopping);

}  // namespace firn::server
