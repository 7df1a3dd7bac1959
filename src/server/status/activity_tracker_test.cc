// SPDX-License-Identifier: Apache-2.0

#include "server/status/activity_tracker.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "server/status/report_testing.h"

namespace firn::server::activity_tracker_test {
namespace {

using std::chrono::seconds;

TEST(ActivityTracker, SpikeLeavesTheWindowAndThenTheHistory) {
  ActivityTracker tracker;
  ReplicaTimings timings;
  seconds now{0};
  const auto advance = [&](int steps) {
    for (int i = 0; i < steps; ++i) {
      timings.log_writes.Add(1'500);
      tracker.Note(SampleActivity(now += seconds(5), {}, timings, {}));
    }
    NodeReport report;
    report.activity = tracker.Get(SampleActivity(now, {}, timings, {}));
    return ChartsOf(report);
  };
  timings.log_writes.Add(900'000);
  EXPECT_GT(advance(6)["recent"]["stages"]["log write"]["p99_us"], 750'000);
  nlohmann::json later = advance(1);
  EXPECT_EQ(later["recent"]["seconds"], 30);
  EXPECT_EQ(later["recent"]["stages"]["log write"]["p50_us"], 1'500);
  EXPECT_LE(later["recent"]["stages"]["log write"]["p99_us"], 2'000);
  EXPECT_EQ(advance(53)["history"][0]["stages"]["log write"]["count"], 2);
  EXPECT_EQ(advance(1)["history"][0]["stages"]["log write"]["count"], 1);
}

TEST(ActivityTracker, SurvivesAResetOfTheEngineCounters) {
  EXPECT_EQ(ActivitySample{.written_bytes = 5}.Since({.written_bytes = 900}).written_bytes, 5U);
}

TEST(ActivityTracker, ReportsOnlyPersistentLagAndSilence) {
  ActivityTracker tracker;
  ReplicaStatus status = ReportOfALeader().replica;
  seconds now{0};
  // Commits 100 entries a second.
  const auto run = [&](int duration, std::uint64_t replicated, bool is_active) {
    for (int i = 0; i < duration; ++i) {
      status.raft.hard.commit.value += 100;
      status.members[1].match.value += replicated;
      status.members[1].is_active = is_active;
      tracker.NoteMembers(status, ++now, std::chrono::milliseconds(50), nullptr);
    }
    return tracker.Get({}).members.at({2});
  };
  EXPECT_EQ(run(20, 100, true), Replication::kCurrent);
  EXPECT_EQ(run(1, 100, false), Replication::kCurrent);
  EXPECT_EQ(run(20, 50, true), Replication::kLagging);
  EXPECT_EQ(run(3, 0, false), Replication::kUnreachable);
  EXPECT_EQ(run(1, 1'408, true), Replication::kCurrent);
}

TEST(ActivityTracker, FollowerReportsDisconnectedMembersButNoLag) {
  ActivityTracker tracker;
  ReplicaStatus status = ReportOfALeader().replica;
  status.raft.role = RaftRole::kFollower;
  seconds now{0};
  const auto run = [&](int duration, bool is_connected) {
    for (int i = 0; i < duration; ++i) {
      tracker.NoteMembers(status, ++now, std::chrono::milliseconds(50),
                          [is_connected](NodeId) { return is_connected; });
    }
    return tracker.Get({}).members.at({2});
  };
  EXPECT_EQ(run(20, true), Replication::kCurrent);
  EXPECT_EQ(run(2, false), Replication::kCurrent);
  EXPECT_EQ(run(1, false), Replication::kUnreachable);
  status.raft.role = RaftRole::kLeader;
  EXPECT_EQ(run(1, false), Replication::kUnreachable) << "an election does not revive a member";
  status.raft.role = RaftRole::kFollower;
  EXPECT_EQ(run(1, true), Replication::kCurrent);
}

}  // namespace

}  // namespace firn::server::activity_tracker_test
