// SPDX-License-Identifier: Apache-2.0
//
// A background task that finds members that have moved, publishes this node's addresses and
// requests promotion after a join, retrying each step until it succeeds. After that, whenever no
// leader is known, it checks whether this node was removed.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cluster/cluster_client.h"
#include "cluster/server_addresses.h"
#include "env/owned_lane.h"
#include "firn/result.h"
#include "peer/peer_transport.h"

namespace firn::cluster {

class MembershipReconciler {
 public:
  // `transport` must outlive the reconciler. `on_removed` is called at most once. The destructor
  // waits for the task, which ends once `node` is stopping.
  MembershipReconciler(LocalNode node, PeerTransport& transport, AdvertisedAddresses advertised,
                       std::function<void()> on_removed);

 private:
  Result<void> Run();
  Result<void> FindMovedMembers(const ClusterClient& prober);
  bool SuggestJoinList(const ClusterClient& prober);  // Returns whether a member responded.
  Result<void> PublishAddresses();
  Result<void> RequestPromotion();
  void WarnAboutOtherClusters(const ClusterClient& prober);
  void AwaitRemoval(const ClusterClient& prober);
  bool PeerConfirmsRemoval() const;

  const LocalNode node_;
  const Replica& replica_ = *node_.replica;
  PeerTransport& transport_;
  const AdvertisedAddresses advertised_;
  const std::function<void()> on_removed_;
  const std::vector<std::string> join_list_;  // Probed for members that have moved.
  OwnedLane lane_{node_.scheduler, {.name = "firn-join"}};
};

}  // namespace firn::cluster
