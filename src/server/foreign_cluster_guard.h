// SPDX-License-Identifier: Apache-2.0
//
// A node that is alone and is taken for a member of another cluster has most likely founded its own
// after a lost disk, while the others were away: it stops taking requests. The file CLAIMED tells
// the next start, which listens for a moment whether that still holds before it serves. A node that
// was recovered from the other cluster on purpose (replica/recovery.h) serves on.
#pragma once

#include <functional>
#include <string>

#include "env/scheduler.h"
#include "firn/result.h"
#include "replica/peer/peer_transport.h"
#include "server/services/service_context.h"

namespace firn::server {

// --- Claims.

class ForeignClusterGuard {
 public:
  // Of the node with this data directory.
  ForeignClusterGuard(std::string data, Availability& standing)
      : data_(std::move(data)), availability_(standing) {}

  // `by`: who takes the node for theirs.
  void Take(const std::string& by);
  // Before the node takes its peer port: `wire` is for that. `is_stopping` may be null.
  Result<void> Recall(PeerTransportConfig wire, Scheduler& scheduler,
                      const std::function<bool()>& is_stopping);

 private:
  std::string MarkPath() const;

  const std::string data_;
  Availability& availability_;
};

// --- Call watch.
//
// A node with an empty directory that is told of no others may be the first of a new cluster, or
// one whose disk was lost or is not mounted. The others would know: members dial each other all the
// time. So it listens at its old address for a moment before it begins anything.

// Who has called this node as a member of its own cluster; empty: nobody, for longer than members
// wait between two calls. Nobody can know a port that the system is to choose: then at once.
// `is_stopping`, which may be null, ends it early. As PeerTransport::Listen.
Result<std::string> ListenForCallers(PeerTransportConfig wire, Scheduler& scheduler,
                                     const std::function<bool()>& is_stopping);

}  // namespace firn::server
