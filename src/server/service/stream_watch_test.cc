// SPDX-License-Identifier: Apache-2.0

#include "server/service/stream_watch.h"

#include <gtest/gtest.h>

#include "limits/limit_testing.h"

namespace firn::server::stream_watch_test {
namespace {

using std::chrono::milliseconds;

TEST(StreamWatch, CancelsStalledStreamOnce) {
  const ExpectedLimit streamed_scans(Limit::kStreamedScans);
  const ExpectedLimit idle_stream(Limit::kIdleStream);
  ManualClock clock;
  StreamWatch watch(clock, {.count_max = 2, .idle_max = milliseconds(100)});
  int cancelled = 0;
  const std::uint64_t slow = watch.Add([&] { ++cancelled; }).value();
  const std::uint64_t quick = watch.Add([&] { ADD_FAILURE(); }).value();
  EXPECT_FALSE(watch.Add([] {}).has_value());
  clock.Advance(milliseconds(90));
  watch.Touch(quick);
  clock.Advance(milliseconds(90));
  watch.Sweep();
  watch.Sweep();
  EXPECT_EQ(cancelled, 1);
  watch.Remove(slow);
  watch.Remove(quick);
  EXPECT_EQ(watch.size(), 0U);
}

}  // namespace

}  // namespace firn::server::stream_watch_test
