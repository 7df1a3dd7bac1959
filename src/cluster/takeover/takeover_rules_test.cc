// SPDX-License-Identifier: Apache-2.0
#include "cluster/takeover/takeover_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/random.h"

namespace firn::cluster::takeover_rules_test {
namespace {

// A Raft cluster that stopped at any moment.
struct StoppedCluster {
  StoppedCluster(Random& random, std::size_t voters) {
    const std::uint64_t commit = 1 + random.Below(6);
    std::vector<std::uint64_t> last_write_up_to{0};
    for (std::uint64_t index = 1; index <= commit; ++index) {
      last_write_up_to.push_back(random.Below(2) == 0 ? index : last_write_up_to.back());
    }
    last_committed_write = last_write_up_to.back();
    for (std::size_t i = 0; i < voters; ++i) {
      const std::uint64_t held = i <= voters / 2 ? commit : random.Below(commit + 1);
      const std::uint64_t applied = held - random.Below(std::min<std::uint64_t>(held, 2) + 1);
      const std::uint64_t uncommitted = random.Below(3) == 0 ? held + 1 + random.Below(3) : 0;
      positions.push_back({.applied = applied,
                           .last_write = std::max({applied, last_write_up_to[held], uncommitted})});
    }
  }

  std::uint64_t last_committed_write = 0;
  std::vector<EtcdPosition> positions;
};

TEST(TakeoverRules, NeverAcceptADatabaseThatLacksACommittedWrite) {
  Random random(1);
  int accepted = 0;
  int incomplete = 0;
  for (int round = 0; round < 20'000; ++round) {
    const std::size_t voters = 1 + random.Below(5);
    const StoppedCluster cluster(random, voters);
    std::vector<EtcdPosition> seen = cluster.positions;
    std::erase_if(seen, [&](const EtcdPosition&) { return random.Below(4) == 0; });
    for (const EtcdPosition& candidate : seen) {
      const bool is_complete = candidate.applied >= cluster.last_committed_write;
      const bool is_accepted = HasEveryCommittedWrite(candidate, seen, voters);
      ASSERT_TRUE(is_complete || !is_accepted) << round;
      accepted += int{is_accepted};
      incomplete += int{!is_complete};
    }
  }
  EXPECT_GT(accepted, 1'000);
  EXPECT_GT(incomplete, 1'000);
}

TEST(TakeoverRules, AcceptAFormerLeaderDespiteItsUncommittedEntries) {
  const std::vector<EtcdPosition> seen{{.applied = 9, .last_write = 12},
                                       {.applied = 8, .last_write = 9},
                                       {.applied = 3, .last_write = 3}};
  EXPECT_TRUE(HasEveryCommittedWrite(seen[0], seen, 3));
  EXPECT_FALSE(HasEveryCommittedWrite(seen[0], std::span(seen).first(2), 3));
  EXPECT_LT(FoundingName({7}, seen[0]), FoundingName({1}, seen[1]));
}

TEST(TakeoverRules, KeepOtherDataOut) {
  const EtcdPosition own{.cluster = 1, .applied = 3, .revision = 50};
  EXPECT_EQ(WhyNotJoin(own, own), "");
  EXPECT_EQ(WhyNotJoin(own, {.cluster = 1, .applied = 9, .revision = 55}), "");
  EXPECT_EQ(WhyNotJoin(own, {.cluster = 1, .applied = 2, .revision = 50}), "");
  EXPECT_NE(WhyNotJoin(own, {.cluster = 1, .applied = 2, .revision = 49}), "");
  EXPECT_NE(WhyNotFoundWith(own, {.cluster = 2, .applied = 3, .revision = 50}), "");
  EXPECT_NE(WhyNotFoundWith(own, {.cluster = 1, .applied = 3, .revision = 51}), "");
}

}  // namespace
}  // namespace firn::cluster::takeover_rules_test
