// SPDX-License-Identifier: Apache-2.0
//
// The command kCommitList: independent commits that share a request ID, and their outcomes
// (docs/internals/format/raft-log.md, "Commit lists"). A commit that a member leaves out keeps its
// place as an empty one, so that the session records that it has not run (I-R55).
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "replica/types/command.h"

namespace firn {

inline constexpr std::size_t kListedCommitsMax = 1'024;  // Part of the format.

// Takes an encoded CommitCommand, or an empty string for a commit that is left out.
void AppendListedCommit(std::string& list, std::string_view commit);
// Reverses that, and checks only the framing.
Result<std::vector<std::string_view>> DecodeCommitList(std::string_view list);

// A commit of the list, as the command that it would be alone.
inline Command ListedCommand(const Command& list, std::string_view commit) {
  return {
      .kind = Command::Kind::kCommit, .tag = list.tag, .operations = commit, .author = list.author};
}

// Visits the commits of a valid list that are not left out.
template <typename Visit>
void ForEachListedCommit(const Command& list, const Visit& visit) {
  const std::vector<std::string_view> commits = DecodeCommitList(list.operations).value();
  for (const std::string_view commit : commits) {
    if (!commit.empty()) {
      visit(ListedCommand(list, commit));
    }
  }
}

// The details of an outcome with kListed. The revisions must not decrease.
std::string EncodeListedOutcomes(std::span<const Outcome> outcomes);
// Returns the outcome of each commit, or `outcome` itself unless it has kListed.
Result<std::vector<Outcome>> OutcomesOfCommits(const Outcome& outcome);

}  // namespace firn
