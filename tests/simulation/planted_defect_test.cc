// SPDX-License-Identifier: Apache-2.0
// Checks that the simulation detects bugs: each defect is planted in all nodes, and some seed must
// produce the expected violation.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "simulation/simulation.h"

namespace firn::simulation::planted_defect_test {
namespace {

struct Planted {
  const char* name;
  PlantedDefect defect;
  const char* violation;         // A substring of the expected message.
  std::uint64_t first_seed = 1;  // For a rare defect: the seed that last showed it, to save time.
  bool needs_damage = false;
};

constexpr Planted kPlanted[] = {
    {"ReplyBeforeSync", PlantedDefect::kReplyBeforeSync, "was acknowledged with only"},
    {"VoteNotWritten", PlantedDefect::kVoteNotWritten, "has forgotten its term"},
    {"ReadWithoutQuorum", PlantedDefect::kReadWithoutQuorum, "the list went back"},
    {"ReadContextReused", PlantedDefect::kReadContextReused, "not linearizable", 549},
    {"MembershipNotFlushed", PlantedDefect::kMembershipNotFlushed,
     "the cluster does not come to rest"},
    {"SnapshotOlderThanLearner", PlantedDefect::kSnapshotOlderThanLearner,
     "the cluster does not come to rest", 50},
    {"LocalRevisions", PlantedDefect::kLocalRevisions, "has another history"},
    {"SessionRecreated", PlantedDefect::kSessionRecreated,
     "a request of a closed session was taken"},
    {"SessionsNotInSnapshot", PlantedDefect::kSessionsNotInSnapshot,
     "this node has diverged from its peers"},
    {"AppliedTwice", PlantedDefect::kAppliedTwice, "has another history"},
    {"CommittedTruncated", PlantedDefect::kCommittedTruncated,
     "missing entries that this node acknowledged"},
    {"TrimmedUnderTransfer", PlantedDefect::kTrimmedUnderTransfer,
     "got the whole state again and again"},
    {"AuthorIgnored", PlantedDefect::kAuthorIgnored,
     "a user wrote after his role had been revoked"},
    {"WatchSkipsRevision", PlantedDefect::kWatchSkipsRevision, "skipped ahead to"},
    {"WatchRepeatsRevision", PlantedDefect::kWatchRepeatsRevision, "received a duplicate of"},
    {"ProgressOfStore", PlantedDefect::kProgressOfStore,
     "received a false progress notification for"},
    {"CompactionNotTold", PlantedDefect::kCompactionNotTold, "skipped ahead to"},
    {"RetentionForgotten", PlantedDefect::kRetentionForgotten, "was compacted"},
    {"LeasesForgotten", PlantedDefect::kLeasesForgotten, "a lease does not end"},
    {"LeasesNotExtended", PlantedDefect::kLeasesNotExtended, "steps before its time"},
    {"RenewalWithoutQuorum", PlantedDefect::kRenewalWithoutQuorum, "steps before its time", 138},
    {"LossIgnoredInVotes", PlantedDefect::kLossIgnoredInVotes, "leader completeness", 1, true},
    {"LostTailIgnored", PlantedDefect::kLostTailIgnored, "leader completeness", 79, true},
    {"LostVoteIgnored", PlantedDefect::kLostVoteIgnored, "has forgotten its term", 1, true},
    {"StoreDamageIgnored", PlantedDefect::kStoreDamageIgnored, "does not come to rest", 26, true},
};

// The search stops at the first hit. Some defects are rare, and any change of timing moves their
// seeds.
constexpr std::uint64_t kSeedsMax = 1'000;

bool IsSeen(const Planted& planted, std::uint64_t seed) {
  const SimulationReport report = Simulate({.seed = seed,
                                            .defect = planted.defect,
                                            .steps = 2'000,
                                            .damages_files = planted.needs_damage});
  return std::ranges::any_of(report.violations, [&planted](const std::string& violation) {
    return violation.find(planted.violation) != std::string::npos;
  });
}

class PlantedDefectTest : public testing::TestWithParam<Planted> {};

TEST_P(PlantedDefectTest, IsFound) {
  std::uint64_t seed = GetParam().first_seed;
  const std::uint64_t last = seed + kSeedsMax;
  while (seed <= last && !IsSeen(GetParam(), seed)) {
    ++seed;
  }
  std::printf("the search ended at seed %s\n", std::to_string(seed).c_str());
  EXPECT_LE(seed, last) << "nowhere: " << GetParam().violation;
}

INSTANTIATE_TEST_SUITE_P(All, PlantedDefectTest, testing::ValuesIn(kPlanted),
                         [](const auto& planted) { return std::string(planted.param.name); });

}  // namespace
}  // namespace firn::simulation::planted_defect_test
