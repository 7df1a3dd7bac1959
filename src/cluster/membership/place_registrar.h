// SPDX-License-Identifier: Apache-2.0
//
// A member of a takeover may vote before a leader has admitted it (docs/internals/membership.md, "A
// late member"). This part then asks for the admission, which binds the place to its directory.
//
// It searches for the leader itself: the node may have no member list yet, and a leader ignores an
// unstarted member that it has not heard from.
#pragma once

#include <optional>
#include <vector>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

class PlaceRegistrar {
 public:
  explicit PlaceRegistrar(MachineContext& context) : context_(context) {}

  // Requires JOIN. Retries until the cluster has admitted or refused this node.
  void Register();

 private:
  std::vector<Call> Probes() const;
  void NoteView(const Call& probe, const PeerReply& view);
  void AskLeader();

  MachineContext& context_;
  std::optional<Call> leader_;  // As found in this round.
  bool is_settled_ = false;
};

}  // namespace firn::cluster
