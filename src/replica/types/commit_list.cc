// SPDX-License-Identifier: Apache-2.0
#include "replica/types/commit_list.h"

#include <cstdint>

#include "base/coding.h"

namespace firn {
namespace {

// In the code of a run. The details of each of its commits follow.
constexpr std::uint8_t kRunHasDetails = 0x80;

}  // namespace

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
    const bool has_details = !outcomes[first].details.empty();
    while (end < outcomes.size() && outcomes[end].code == outcomes[first].code &&
           step_to(end) == step_to(first) && outcomes[end].details.empty() != has_details) {
      ++end;
    }
    PutVarint(out, end - first);
    out.push_back(static_cast<char>(static_cast<std::uint8_t>(outcomes[first].code) |
                                    (has_details ? kRunHasDetails : 0)));
    PutVarint(out, step_to(first));
    for (std::size_t i = first; has_details && i < end; ++i) {
      PutString(out, outcomes[i].details);
    }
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
    const auto head = in.Little<std::uint8_t>();
    const auto code = static_cast<Outcome::Code>(head & ~kRunHasDetails);
    const std::uint64_t step = in.Varint();
    const bool is_valid = count > 0 && count <= kListedCommitsMax - outcomes.size() &&
                          code != Outcome::Code::kListed && code <= Outcome::Code::kSumOverflows;
    for (std::uint64_t i = 0; is_valid && i < count; ++i) {
      revision += step;
      const std::string_view details = (head & kRunHasDetails) != 0 ? in.String() : "";
      outcomes.push_back({.code = code, .revision = revision, .details = std::string(details)});
    }
    if (!is_valid || !in.ok()) {
      return Error{ErrorCode::kCorruption, "the outcomes of a commit list are malformed"};
    }
  } while (!in.done());
  return outcomes;
}

}  // namespace firn
