// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "base/platform.h"
#include "env/thread_scheduler.h"

#if FIRN_LINUX_CALLS
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>

namespace {
thread_local int offers = 0;
}  // namespace

extern "C" int CountingClock(clockid_t clock, timespec* time) __asm__("clock_gettime");
extern "C" int CountingClock(clockid_t clock, timespec* time) {
  offers += clock == CLOCK_THREAD_CPUTIME_ID ? 1 : 0;
  return static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
}

namespace firn {
namespace {

int OffersOn(Lane::Work work) {
  int count = -1;
  auto scheduler = MakeThreadScheduler();
  scheduler->Submit({"lane", work}, [&count, raw = scheduler.get()] {
    raw->Yield();
    count = offers;
  });
  scheduler.reset();
  return count;
}

TEST(OfferCpu, ActsOnlyInBackgroundWork) {
  EXPECT_EQ(OffersOn(Lane::Work::kBackground), IsPortableForm() ? 0 : 1);
  EXPECT_EQ(OffersOn(Lane::Work::kOverdue), IsPortableForm() ? 0 : 1);
  EXPECT_EQ(OffersOn(Lane::Work::kLong), 0);
}

}  // namespace
}  // namespace firn
#endif
