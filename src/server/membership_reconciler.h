// SPDX-License-Identifier: Apache-2.0
//
// What a node sees to once it runs, in a thread of its own: that it finds the others when they have
// moved, that they know where it is, and that it gets its vote if it has joined. Each is asked for
// until it is so. Later, whenever no leader is to be heard of, it asks whether it was removed.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "firn/result.h"
#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/support/worker_pool.h"
#include "server/bootstrap.h"
#include "server/cluster_client.h"

namespace firn::server {

class MembershipReconciler {
 public:
  // Replica and transport outlive it.
  struct Setup {
    const Replica& replica;
    PeerTransport& transport;
    std::function<void()> on_removed;  // Once, if the others go on without this node.
    AdvertisedAddresses advertised;
    std::vector<std::string> others;  // Of --join: where to look for members that have moved.
    std::string directory;            // Of the data. While JOIN is in it, the node wants a vote.
    // A client of these endpoints that stops when `is_stopping` says so.
    std::function<Result<std::unique_ptr<ClusterClient>>(std::vector<std::string> endpoints,
                                                         std::function<bool()> is_stopping)>
        ask;
  };
  explicit MembershipReconciler(Setup setup);
  ~MembershipReconciler();  // As Stop, and waits.
  MembershipReconciler(const MembershipReconciler&) = delete;
  MembershipReconciler& operator=(const MembershipReconciler&) = delete;

  // It gives up soon.
  void Stop() { stopping_.store(true); }

 private:
  Result<void> Run();
  Result<void> FindOthers();
  Result<void> TellAddresses();
  Result<void> SeekVote();
  Result<void> TellOfOtherClusters();
  Result<void> AwaitRemoval();
  bool IsRemovedBySomebody(ClusterClient& others) const;
  Result<std::unique_ptr<ClusterClient>> Ask(std::vector<std::string> endpoints) const;

  const Setup setup_;
  std::atomic<bool> stopping_{false};
  WorkerPool thread_;
};

}  // namespace firn::server
