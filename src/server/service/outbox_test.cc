// SPDX-License-Identifier: Apache-2.0
#include "server/service/outbox.h"

#include <gtest/gtest.h>

namespace firn::server::outbox_test {
namespace {

TEST(Outbox, ResumesAPausedProducerOnceTheSenderAsksForMore) {
  Outbox outbox;
  int resumed = 0;
  outbox.Open({.wake = [] {}, .has_room_again = [&resumed] { ++resumed; }});
  outbox.PutAndPause(rpc::Rope(std::string("page")));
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
    outbox.Put(rpc::Rope(std::string("x")));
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
  rpc::RpcCode aborted = rpc::RpcCode::kOk;
  outbox.Open({.wake = [] {},
               .has_room_again = [] {},
               .abort = [&aborted](const rpc::RpcStatus& status) { aborted = status.code; }});
  outbox.Put(rpc::Rope(std::string("page")));
  outbox.Abort({rpc::RpcCode::kCancelled});
  EXPECT_EQ(aborted, rpc::RpcCode::kCancelled);
  EXPECT_EQ(outbox.Take().end.value().code, rpc::RpcCode::kCancelled);
}

}  // namespace
}  // namespace firn::server::outbox_test
