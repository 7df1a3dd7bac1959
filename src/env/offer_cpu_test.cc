// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>
#include <sched.h>

#include "base/platform.h"
#include "env/thread_scheduler.h"

namespace {
thread_local int yields = 0;
}  // namespace

#if FIRN_LINUX_CALLS
extern "C" int CountYield() __asm__("sched_yield");
extern "C" int CountYield() {
  ++yields;
  return 0;
}
#endif

namespace firn {
namespace {

int YieldsOn(Lane::Work work) {
  int count = -1;
  auto scheduler = MakeThreadScheduler();
  scheduler->Submit({"lane", work}, [&count, raw = scheduler.get()] {
    raw->Yield();
    count = yields;
  });
  scheduler.reset();
  return count;
}

TEST(OfferCpu, YieldsOnlyInBackgroundWork) {
#if FIRN_LINUX_CALLS
  const int expected = ::sched_getscheduler(0) == SCHED_OTHER ? 1 : 0;
#else
  const int expected = 0;
#endif
  EXPECT_EQ(YieldsOn(Lane::Work::kBackground), expected);
  EXPECT_EQ(YieldsOn(Lane::Work::kOverdue), expected);
  EXPECT_EQ(YieldsOn(Lane::Work::kLong), 0);
}

}  // namespace
}  // namespace firn
