// SPDX-License-Identifier: Apache-2.0
#include "server/service/outbox.h"

#include <gtest/gtest.h>

namespace firn::server::outbox_test {
namespace {

TEST(Outbox, ResumesAPausedProducerOnceTheSenderAsksForMore) {
  Outbox outbox;
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  outbox.PutAndPause(Rope(std::string("page")));
  EXPECT_TRUE(outbox.Take().message);
  EXPECT_EQ(resumed, 0);
  EXPECT_FALSE(outbox.Take().message);
  EXPECT_FALSE(outbox.Take().message);
  EXPECT_EQ(resumed, 1);
}

TEST(Outbox, ResumesAProducerAtHalfOfItsCapacity) {
  Outbox outbox;
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  outbox.SetCapacity(4);
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(outbox.HasRoom());
    outbox.Put(Rope(std::string("x")));
  }
  EXPECT_FALSE(outbox.HasRoom());
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(resumed, 0);
    EXPECT_TRUE(outbox.Take().message);
  }
  EXPECT_EQ(resumed, 1);
}

TEST(Outbox, AbortReachesASenderThatTakesNothing) {
  Outbox outbox;
  RpcCode aborted = RpcCode::kOk;
  outbox.Open({.wake = [] {},
               .has_room_again = [] {},
               .abort = [&aborted](const RpcStatus& status) { aborted = status.code; }});
  outbox.Put(Rope(std::string("page")));
  outbox.Abort({RpcCode::kCancelled});
  EXPECT_EQ(aborted, RpcCode::kCancelled);
  EXPECT_EQ(outbox.Take().end.value().code, RpcCode::kCancelled);
}

}  // namespace
}  // namespace firn::server::outbox_test
