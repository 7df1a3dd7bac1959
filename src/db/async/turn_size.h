// SPDX-License-Identifier: Apache-2.0
//
// Decides how many calls one turn of a loop may end.
#pragma once

#include <cstddef>
#include <cstdint>

namespace firn::async {

struct TurnFacts {
  std::size_t calls = 0;
  std::size_t requests = 0;            // The calls that wait for a cluster.
  std::size_t answers = 0;             // Those of them that are due.
  std::size_t ended_since_commit = 0;  // The calls that have ended since one started a commit.
};

// Most outcomes lead to a new call. If one turn took them all, the member would be idle while the
// program runs, and then the program while the member does. So the turn leaves half of them to the
// next one, and both sides work at once. Further parts would only cost more requests.
constexpr std::size_t EndsPerTurnMax(const TurnFacts& facts) {
  // Fewer calls take less time than a second request costs.
  constexpr std::size_t kCallsMin = 16;
  // Each request with commits costs a sync on every member, which uses up the gain. So the halves
  // stay together in a program that writes.
  constexpr std::size_t kRoundsWithoutCommitMin = 8;
  const bool is_member_idle = 4 * facts.answers > 3 * facts.requests;
  const bool only_reads = facts.ended_since_commit >= kRoundsWithoutCommitMin * facts.calls;
  return facts.calls >= kCallsMin && is_member_idle && only_reads ? facts.calls / 2 : SIZE_MAX;
}

}  // namespace firn::async
