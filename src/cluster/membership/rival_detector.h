// SPDX-License-Identifier: Apache-2.0
//
// Stops a cluster that was created by mistake, after nodes had lost their disks and while their
// peers were down (docs/internals/decisions/0027-cluster-bootstrap.md). Its rival is the cluster
// that its nodes had belonged to.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

// Writes FIRST_START for a new member.
void RecordFirstStart(MachineContext& context, const std::string& list, const NextStep& next);
// Fills in what the progress says about FIRST_START. Call before Phase::kOpening.
void ReportFirstStart(MachineContext& context);
// Whether the members advertise a majority of the client addresses in `list`.
bool HasMajorityOf(const std::string& list, const ReplicaStatus& status);

class RivalDetector {
 public:
  explicit RivalDetector(MachineContext& context) : context_(context) {}

  // Call once the replica runs. Probes the founder's list until a cluster has a majority of it.
  void Start();
  // Rejects clients if the dialler proves to take this node for the member that it replaces.
  void OnClaim(const MemberClaim& claim);
  // Rejects clients until a start at which no peer dials.
  void Yield(const std::string& to);

 private:
  void Survey();
  void NoteListed(std::uint64_t cluster, const std::string& address);
  void Conclude();
  void AssessClaim(const MemberClaim& claim, const Result<PeerReply>& view);
  bool DescribesThisNode(const Member& member) const;

  MachineContext& context_;
  std::set<std::string> list_;
  // For each cluster, the listed addresses that the current survey has found to be its members'.
  std::map<std::uint64_t, std::set<std::string>> listed_;
  std::set<std::uint64_t> claimants_;  // Clusters whose claims are being checked, or are void.
};

}  // namespace firn::cluster
