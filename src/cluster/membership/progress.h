// SPDX-License-Identifier: Apache-2.0
//
// Where a node stands on its way into a cluster and out of it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/membership/start_kind.h"
#include "firn/result.h"
#include "replica/types/identity.h"

namespace firn::cluster {

// From kOpening on, the phase only grows.
enum class Phase : std::uint8_t {
  kStarting,
  kDiscovering,  // Probes the listed nodes, and asks their cluster for admission.
  kListening,    // Listens for members of a cluster that it may have forgotten.
  kRefusing,     // Has heard one, and founds no cluster. Final.
  kCreating,     // Writes the node's directory.
  kOpening,      // Has an identity. The owner starts the replica.
  kCatchingUp,   // A new member with peer URLs waits for the data and its vote.
  kPublishing,   // Registers its addresses, for a few seconds at most.
  kServing,
  kRemoved,  // Final.
  kFailed,   // Final. The node must not start, or must stop.
};

struct Progress {
  Phase phase = Phase::kStarting;
  std::string why{};    // What the node is waiting for.
  Identity identity{};  // Set from kOpening on.
  StartKind start_kind = StartKind::kRestarted;
  std::string claimed_by{};        // A member of another cluster. The node must reject requests.
  std::optional<Error> failure{};  // Set in kFailed.
  bool is_released = false;  // In kRemoved: no restart of the others will need this node's vote.
  std::string provisional_list{};  // The founder's --join, until the cluster has a majority of it.
  bool has_earlier_founder = false;  // It has founded a cluster for which release 0.6.0 waits too.
  bool may_be_second = false;  // The node has FIRST_START, so nodes that join it write one too.
};

}  // namespace firn::cluster
