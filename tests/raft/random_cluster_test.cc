// SPDX-License-Identifier: Apache-2.0
//
// The core is safe under random schedules. tests/defects checks that they find bugs.
#include "raft/random_cluster.h"

#include <gtest/gtest.h>

#include <iostream>

namespace firn::random_cluster_test {
namespace {

constexpr std::size_t kSteps = 3'000;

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
  RandomCluster::Options options;
  const auto elects = [&options](const Schedule& some) {
    RandomCluster cluster(options);
    cluster.Replay(some);
    return cluster.monitor().elections() > 0;
  };
  Schedule schedule;
  while (!elects(schedule) && ++options.seed < 100) {
    schedule = RandomCluster(options).Explore(200);
  }
  const Schedule shrunk = Shrink(schedule, elects);
  EXPECT_TRUE(elects(shrunk));
  EXPECT_LT(shrunk.size(), schedule.size() / 2);
}

}  // namespace
}  // namespace firn::random_cluster_test
