// SPDX-License-Identifier: Apache-2.0
//
// Quorums and membership changes (thesis, chapter 4).
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "firn/result.h"
#include "raft/types.h"

namespace firn {

// The highest value that a majority of `voters` has reached; the maximum if there are none.
template <typename ValueOf>
std::uint64_t MajorityValue(std::span<const NodeId> voters, const ValueOf& value_of) {
  std::uint64_t best = voters.empty() ? UINT64_MAX : 0;
  for (const NodeId candidate : voters) {
    const std::uint64_t value = value_of(candidate);
    const auto has_reached = [&](NodeId voter) { return value_of(voter) >= value; };
    if (2 * std::ranges::count_if(voters, has_reached) > std::ssize(voters)) {
      best = std::max(best, value);
    }
  }
  return best;
}

// The highest value that a quorum has reached. Commit indexes, votes, read confirmations and the
// quorum check are all this question.
template <typename ValueOf>
std::uint64_t QuorumValue(const Membership& membership, const ValueOf& value_of) {
  return std::min(MajorityValue(membership.voters, value_of),
                  MajorityValue(membership.outgoing_voters, value_of));
}

struct MembershipChange {
  enum class Kind : std::uint8_t { kAddVoter = 0, kRemove = 1, kUpdate = 2, kAddLearner = 3 };
  struct Step {
    Kind kind = Kind::kAddVoter;
    NodeId node{};

    friend bool operator==(const Step&, const Step&) = default;
  };
  enum class Transition : std::uint8_t {
    kSimple,      // At most one voter comes or goes (§4.1). In the log it has exactly one step.
    kJoint,       // Enters the joint phase, which the leader then leaves by itself.
    kEnterJoint,  // Enters it and stays there.
    kLeaveJoint,  // Has no steps.
  };

  std::vector<Step> steps{};
  Transition transition = Transition::kSimple;
  std::string context{};  // Travels with the change. Opaque to Raft.

  friend bool operator==(const MembershipChange&, const MembershipChange&) = default;
};

// The membership after the change. kInvalidArgument says why the change is not possible.
Result<Membership> ApplyMembershipChange(const Membership& before, const MembershipChange& change);

}  // namespace firn
