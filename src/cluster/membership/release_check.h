// SPDX-License-Identifier: Apache-2.0
//
// Asks the other members which cluster level their releases support. A node does not start among
// members below kBaseLevel, which could read neither its entries nor its tables. A leader lets the
// level rise to kClusterLevel once every member has answered with that. The replica's LevelGate
// writes the level.
#pragma once

#include <map>
#include <string>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

// Fails the start if the reply comes from a release below kBaseLevel, and returns whether it has.
bool FailIfTooOld(MachineContext& context, const PeerReply& reply, const std::string& node);

// Runs `next` unless one of the members fails the start. A silent member does not.
void CheckReleases(MachineContext& context, const Identity& self,
                   const std::map<NodeId, Member>& members, const NextStep& next);

class UpgradeWatch {
 public:
  explicit UpgradeWatch(MachineContext& context) : context_(context) {}

  // Call once the replica has started. Goes on until the level is kClusterLevel.
  void Start();

 private:
  void Poll();
  void PollLater();
  void AskMembers();

  MachineContext& context_;
  std::string obstacle_;  // What the current round has found.
  std::string logged_;
};

}  // namespace firn::cluster
