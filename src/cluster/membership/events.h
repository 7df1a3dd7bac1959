// SPDX-License-Identifier: Apache-2.0
//
// The input of the membership machine.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>

#include "cluster/membership/calls.h"
#include "firn/result.h"
#include "replica/types/member_claim.h"
#include "replica/types/member_reach.h"
#include "replica/types/replica_status.h"

namespace firn::cluster {

// Accompanies every event. Only the time is set until the replica has started.
struct Observation {
  std::chrono::nanoseconds now{0};
  ReplicaStatus status{};
  std::uint64_t cluster_level = 0;
  std::map<NodeId, PeerReach> reach{};
};

using ActionOutcome = std::variant<CommandStatus, MembershipReply, Result<void>, Result<PeerReply>>;

// The node behind a call on the peer port.
struct PeerCaller {
  Identity identity;
  // Whether its certificate names that member. Unset if this node did not know the member.
  std::optional<bool> is_certified;
};

namespace event {

// The machine's deadline has passed.
struct Timeout {};

struct Completed {
  std::uint64_t action = 0;
  ActionOutcome outcome;
};

struct ReplicaStarted {
  std::string peer_address;  // As advertised. It may come from the replica's member list.
};

using Claimed = MemberClaim;

// A dialler of a waiting node's peer port has failed TLS, which may hide a claim.
struct TlsFailed {
  std::string with;
};

// A node of this cluster dials from an address that the member list does not have for it.
struct UnregisteredDialler {
  NodeId node{};
  std::string address{};  // As it advertises it.
};

// Asks a member for a change. It gets exactly one action::Reply.
struct Requested {
  std::uint64_t id = 0;
  MembershipRequest change{};
  std::optional<PeerCaller> caller{};  // Unset if a client port has authorized the request.
  bool may_forward = false;            // Otherwise only the leader accepts it.
};

// Asks which process holds a member's place. It gets exactly one action::Reply.
struct HolderRequested {
  std::uint64_t id = 0;
  NodeId member{};
};

}  // namespace event

using MembershipEvent = std::variant<event::Timeout, event::Completed, event::ReplicaStarted,
                                     event::Claimed, event::TlsFailed, event::Requested,
                                     event::HolderRequested, event::UnregisteredDialler>;

}  // namespace firn::cluster
