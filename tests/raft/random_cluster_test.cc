// SPDX-License-Identifier: Apache-2.0
//
// The core is safe under random schedules, and those schedules find each planted defect.
#include "raft/random_cluster.h"

#include <gtest/gtest.h>

#include <iostream>

namespace firn::random_cluster_test {
namespace {

constexpr std::size_t kSteps = 3'000;

std::string ViolationOf(const RandomCluster::Options& options, const Schedule& schedule) {
  RandomCluster cluster(options);
  cluster.Replay(schedule);
  return cluster.violation();
}

void ExpectSafe(std::uint64_t seeds) {
  std::uint64_t commits = 0;
  std::uint64_t elections = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    RandomCluster cluster({.seed = seed});
    cluster.Explore(kSteps);
    ASSERT_EQ(cluster.violation(), "") << "seed " << seed;
    commits += cluster.monitor().commit().value;
    elections += cluster.monitor().elections();
  }
  std::cout << commits << " commits, " << elections << " elections\n";
  EXPECT_GT(commits, 10 * seeds);
  EXPECT_GT(elections, 3 * seeds);
}

TEST(RandomSchedules, KeepRaftSafe) { ExpectSafe(30); }
TEST(RandomSchedules, KeepRaftSafeInFiveThousandSeeds) { ExpectSafe(5'000); }

TEST(RandomSchedules, ReplayExactly) {
  RandomCluster first({.seed = 7, .has_twin = true});
  RandomCluster second({.seed = 7, .has_twin = true});
  second.Replay(first.Explore(kSteps));
  const auto answer = &RandomCluster::Exchange::answer;
  EXPECT_TRUE(std::ranges::equal(first.transcript(), second.transcript(), {}, answer, answer));
}

TEST(RandomSchedules, ShrinkToAFewSteps) {
  RandomCluster::Options options{.defect = PlantedDefect::kReplyBeforeSync};
  const auto fails = [&](const Schedule& some) { return !ViolationOf(options, some).empty(); };
  Schedule schedule;
  while (!fails(schedule) && ++options.seed < 100) {
    schedule = RandomCluster(options).Explore(200);
  }
  const Schedule shrunk = Shrink(schedule, fails);
  EXPECT_TRUE(fails(shrunk));
  EXPECT_LT(shrunk.size(), schedule.size() / 2);
}

struct Planted {
  const char* name;
  PlantedDefect defect;
  const char* violation;
};

constexpr Planted kPlanted[] = {
    {"VoteNotPersisted", PlantedDefect::kVoteNotPersisted, "two votes in one term"},
    {"VotesTwice", PlantedDefect::kVotesTwice, "two votes in one term"},
    {"VoteRequestBeforeSync", PlantedDefect::kVoteRequestBeforeSync, "two votes in one term"},
    {"LongerLogWins", PlantedDefect::kLongerLogWins, "leader completeness"},
    {"OlderTermCounted", PlantedDefect::kOlderTermCounted, "leader completeness"},
    {"OwnEntryCountedBeforeSync", PlantedDefect::kOwnEntryCountedBeforeSync,
     "a commit without a durable quorum"},
    {"PreviousTermIgnored", PlantedDefect::kPreviousTermIgnored, "log matching"},
    {"RepeatedAppendTruncates", PlantedDefect::kRepeatedAppendTruncates,
     "a node lacks what it has acknowledged"},
    {"CommitBeyondMatch", PlantedDefect::kCommitBeyondMatch, "state machine safety"},
    {"ReadBeforeOwnCommit", PlantedDefect::kReadBeforeOwnCommit, "a stale read"},
    {"OldHeartbeatConfirmsRead", PlantedDefect::kOldHeartbeatConfirmsRead, "a stale read"},
    {"JointQuorumCountedAsOne", PlantedDefect::kJointQuorumCountedAsOne,
     "a commit without a durable quorum"},
    {"LearnersCounted", PlantedDefect::kLearnersCounted, "a commit without a durable quorum"},
    {"OverlappingChanges", PlantedDefect::kOverlappingChanges,
     "a leader is two membership changes behind"},
    {"CampaignWithUnappliedChange", PlantedDefect::kCampaignWithUnappliedChange,
     "a leader is two membership changes behind"},
    {"ChangesForgottenAtStart", PlantedDefect::kChangesForgottenAtStart,
     "a leader is two membership changes behind"},
};

class CoreDefect : public testing::TestWithParam<Planted> {};

TEST_P(CoreDefect, IsFoundWithinFiveThousandSeeds) {
  for (std::uint64_t seed = 1; seed <= 5'000; ++seed) {
    RandomCluster cluster({.seed = seed, .defect = GetParam().defect});
    cluster.Explore(kSteps);
    if (cluster.violation() == GetParam().violation) {
      std::cout << GetParam().name << ": found by seed " << seed << "\n";
      return;
    }
  }
  FAIL() << "never seen: " << GetParam().violation;
}

INSTANTIATE_TEST_SUITE_P(All, CoreDefect, testing::ValuesIn(kPlanted),
                         [](const auto& planted) { return std::string(planted.param.name); });

}  // namespace
}  // namespace firn::random_cluster_test
