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
  // With fewer calls, a second request costs more time than it saves. One with commits costs a sync
  // on every member, so a program that writes needs far more.
  constexpr std::size_t kReadsMin = 16;
  constexpr std::size_t kWritesMin = 400;
  constexpr std::size_t kRoundsWithoutCommitMin = 8;
  const bool only_reads = facts.ended_since_commit >= kRoundsWithoutCommitMin * facts.calls;
  const bool is_member_idle = 4 * facts.answers > 3 * facts.requests;
  const bool has_enough = facts.calls >= (only_reads ? kReadsMin : kWritesMin);
  return is_member_idle && has_enough ? facts.calls / 2 : SIZE_MAX;
}

}  // namespace firn::async
