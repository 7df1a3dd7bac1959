// SPDX-License-Identifier: Apache-2.0
//
// A background thread that finds members that have moved, publishes this node's addresses and
// requests promotion after a join, retrying each step until it succeeds. After that, whenever no
// leader is known, it checks whether this node was removed.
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
  // `replica` and `transport` must outlive the reconciler.
  struct Setup {
    const Replica& replica;
    PeerTransport& transport;
    std::function<void()> on_removed;  // Called at most once.
    AdvertisedAddresses advertised;
    std::vector<std::string> others;  // The --join list, probed for members that have moved.
    std::string directory;            // Data directory. A JOIN file in it requests promotion.
    // Creates a client that gives up once `is_stopping` returns true.
    std::function<Result<std::unique_ptr<ClusterClient>>(std::vector<std::string> endpoints,
                                                         std::function<bool()> is_stopping)>
        ask;
  };
  explicit MembershipReconciler(Setup setup);
  ~MembershipReconciler();  // Stops and joins the thread.
  MembershipReconciler(const MembershipReconciler&) = delete;
  MembershipReconciler& operator=(const MembershipReconciler&) = delete;

  // Does not wait for the thread.
  void Stop() { stopping_.store(true); }

 private:
  Result<void> Run();
  Result<void> FindOthers();
  Result<void> TellAddresses();
  Result<void> SeekVote();
  Result<void> TellOfOtherClusters();
  Result<void> AwaitRemoval();
  bool PeerConfirmsRemoval(ClusterClient& others) const;
  Result<std::unique_ptr<ClusterClient>> Ask(std::vector<std::string> endpoints) const;

  const Setup setup_;
  std::atomic<bool> stopping_{false};
  WorkerPool thread_;
};

}  // namespace firn::server
