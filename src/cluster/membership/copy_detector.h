// SPDX-License-Identifier: Apache-2.0
//
// Fences a node whose data directory is a copy of a running member's. The member is the process at
// its registered address, here called its holder. A node has proved to be a copy once another
// process answers there with its id. Silence proves nothing, because the member may have moved.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "cluster/membership/machine_context.h"

namespace firn::cluster {

class CopyDetector {
 public:
  using OnHolder = std::function<void(const std::optional<Holder>&)>;

  explicit CopyDetector(MachineContext& context) : context_(context) {}

  // Call once the replica runs.
  void Start();
  // Runs `next` at once, unless the node has new addresses, which a copy must not publish.
  void CheckBeforeMove(const NextStep& next);
  // Answers another node, which may be unable to reach that address or may have an outdated one.
  void FindHolder(NodeId member, const OnHolder& done);

 private:
  void ProbeOwnAddress(const NextStep& next);
  void Check();
  void AskMembers();
  void ProbeHolder(NodeId member, const OnHolder& done);
  void NoteHolder(const std::optional<Holder>& holder);

  MachineContext& context_;
  LogIndex commit_at_start_;
  std::string own_address_;  // The last registered address that led to this process.
  std::set<NodeId> sought_;  // By FindHolder.
};

}  // namespace firn::cluster
