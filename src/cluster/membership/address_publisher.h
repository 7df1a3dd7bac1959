// SPDX-License-Identifier: Apache-2.0
//
// Lets a member move with nothing but new flags. An administrator may also have changed a peer URL,
// and the flags are then outdated. So a node publishes its URL only if that has changed since its
// last start, which the file ADVERTISED records.
#pragma once

#include <functional>
#include <string>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

class AddressPublisher {
 public:
  explicit AddressPublisher(MachineContext& context) : context_(context) {}

  // Runs `next` once the member list is right as far as this node knows it, or the leader has
  // refused for good. Calls must not overlap.
  void Publish(const NextStep& next);

 private:
  void CheckPeerUrls(const NextStep& next);
  void FindSelf(const std::string& listed, const NextStep& next);
  void LeadsToSelf(const std::string& address, const std::function<void(bool)>& next);
  std::string OwnUrls() const;
  void PublishPeerUrls(int refusals, const NextStep& next);
  void RecordAdvertised(const NextStep& next);

  MachineContext& context_;
  const AdvertisedAddresses& advertised_ = context_.settings.advertised;
  bool has_checked_urls_ = false;
};

}  // namespace firn::cluster
