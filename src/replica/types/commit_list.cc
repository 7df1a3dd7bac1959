// SPDX-License-Identifier: Apache-2.0
#include "replica/types/commit_list.h"

#include <cstdint>

#include "base/coding.h"

namespace firn {

void AppendListedCommit(std::string& list, std::string_view commit) { PutString(list, commit); }

Result<std::vector<std::string_view>> DecodeCommitList(std::string_view list) {
  std::vector<std::string_view> commits;
  Decoder in(list);
  while (in.ok() && !in.done() && commits.size() < kListedCommitsMax) {
    commits.push_back(in.String());
  }
  if (!in.ok() || !in.done() || commits.empty()) {
    return Error{ErrorCode::kCorruption, "group: malformed commit list"};
  }
  return commits;
}

// Similar commits advance the revision by equal steps, so the usual list takes two runs.
std::string EncodeListedOutcomes(std::span<const Outcome> outcomes) {
  const auto step_to = [outcomes](std::size_t i) {
    return outcomes[i].revision - (i == 0 ? 0 : outcomes[i - 1].revision);
  };
  std::string out;
  for (std::size_t first = 0, end = 0; first < outcomes.size(); first = end) {
    while (end < outcomes.size() && outcomes[end].code == outcomes[first].code &&
           step_to(end) == step_to(first)) {
      ++end;
    }
    PutVarint(out, end - first);
    out.push_back(static_cast<char>(outcomes[first].code));
    PutVarint(out, step_to(first));
  }
  return out;
}

Result<std::vector<Outcome>> OutcomesOfCommits(const Outcome& outcome) {
  if (outcome.code != Outcome::Code::kListed) {
    return std::vector{outcome};
  }
  std::vector<Outcome> outcomes;
  std::uint64_t revision = 0;
  Decoder in(outcome.details);
  do {
    const std::uint64_t count = in.Varint();
    const auto code = static_cast<Outcome::Code>(in.Little<std::uint8_t>());
    const std::uint64_t step = in.Varint();
    if (!in.ok() || count == 0 || count > kListedCommitsMax - outcomes.size() ||
        code >= Outcome::Code::kListed) {
      return Error{ErrorCode::kCorruption, "the outcomes of a commit list are malformed"};
    }
    for (std::uint64_t i = 0; i < count; ++i) {
      revision += step;
      outcomes.push_back({.code = code, .revision = revision});
    }
  } while (!in.done());
  return outcomes;
}

}  // namespace firn
