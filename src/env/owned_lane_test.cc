// SPDX-License-Identifier: Apache-2.0
#include "env/owned_lane.h"

#include <gtest/gtest.h>
#include <pthread.h>

#include <atomic>
#include <latch>

#include "env/testing/stepped_scheduler.h"
#include "env/thread_scheduler.h"

namespace firn::owned_lane_test {
namespace {

TEST(OwnedLane, RunsAllTasksBeforeDestruction) {
  const std::shared_ptr<Scheduler> schedulers[] = {MakeThreadScheduler(),
                                                   std::make_shared<SteppedScheduler>(1)};
  for (const auto& scheduler : schedulers) {
    std::atomic<int> ran{0};
    {
      OwnedLane lane(*scheduler, {.name = "test", .threads = 3});
      for (int i = 0; i < 1'000; ++i) {
        lane.Submit([&] {
          ++ran;
          lane.Submit([&] { ++ran; });
        });
      }
    }
    EXPECT_EQ(ran.load(), 2'000);
  }
}

TEST(OwnedLane, AFullLaneRejectsTasksAndDelaysNoOtherLane) {
  for (const bool on_demand : {false, true}) {
    std::latch begun(3);
    std::latch others_ran(2);
    const auto scheduler = MakeThreadScheduler(1);
    const LaneOptions options{.name = "test", .threads = 3, .starts_on_demand = on_demand};
    OwnedLane lane(*scheduler, options);
    for (int i = 0; i < 3; ++i) {
      lane.Submit([&] {
        char name[16];
        pthread_getname_np(pthread_self(), name, sizeof name);
        EXPECT_STREQ(name, "test");
        begun.count_down();
        others_ran.wait();
      });
    }
    begun.wait();
    EXPECT_TRUE(lane.TrySubmit(1, [&] { EXPECT_TRUE(others_ran.try_wait()); }));
    EXPECT_FALSE(lane.TrySubmit(1, [] {}));
    OwnedLane(*scheduler, options).Submit([&] { others_ran.count_down(); });
    scheduler->Submit({"test"}, [&] { others_ran.count_down(); });
  }
}

TEST(OwnedLane, ASimulationStepsItsTasks) {
  SteppedScheduler scheduler(1);
  int ran = 0;
  OwnedLane lane(scheduler, {.name = "test"});
  EXPECT_TRUE(lane.TrySubmit(1, [&] { ++ran; }));
  EXPECT_FALSE(lane.TrySubmit(1, [&] { ++ran; }));
  EXPECT_EQ(scheduler.pending(), 1u);
  scheduler.RunUntilIdle();
  EXPECT_EQ(ran, 1);
}

}  // namespace
}  // namespace firn::owned_lane_test
