// SPDX-License-Identifier: Apache-2.0
#include "db/write/publisher.h"

#include <gtest/gtest.h>

#include <thread>

#include "firn/result.h"

namespace firn::publisher_test {
namespace {

TEST(Publisher, PublishesInOrderAsLogIsSynced) {
  std::atomic<std::uint64_t> visible{10};
  Publisher publisher(visible);
  EXPECT_TRUE(publisher.Publish(11));
  EXPECT_EQ(visible, 11u);

  publisher.PublishWhenSynced(12, 100);
  EXPECT_FALSE(publisher.Publish(13));
  publisher.PublishWhenSynced(14, 200);
  EXPECT_FALSE(publisher.Publish(15));
  EXPECT_EQ(visible, 11u);

  publisher.NoteSynced(99);
  EXPECT_EQ(visible, 11u);
  publisher.NoteSynced(150);
  EXPECT_EQ(visible, 13u) << "what stands between the two waits for the first alone";
  publisher.NoteSynced(200);
  EXPECT_EQ(visible, 15u);
  EXPECT_TRUE(publisher.Publish(16));
  EXPECT_EQ(visible, 16u);
}

TEST(Publisher, StopsPublishingAfterFailedSync) {
  std::atomic<std::uint64_t> visible{1};
  Publisher publisher(visible);
  publisher.PublishWhenSynced(2, 100);
  EXPECT_FALSE(publisher.Publish(3));
  publisher.NoteFailure({ErrorCode::kIo, "sync /db/000001.wal: broken"});
  EXPECT_EQ(visible, 1u);
  EXPECT_TRUE(publisher.Await(1).has_value());
  EXPECT_EQ(publisher.Await(3).error().context, "sync /db/000001.wal: broken");
}

// One thread commits while another syncs. Every wait must return, and no durable write may be
// visible before its sync.
TEST(Publisher, WakesEveryWaiter) {
  constexpr std::uint64_t kWrites = 20'000;
  std::atomic<std::uint64_t> visible{0};
  std::atomic<std::uint64_t> committed{0};
  Publisher publisher(visible);
  std::thread syncer([&] {
    for (std::uint64_t synced = 0; synced < kWrites;) {
      synced = committed;
      publisher.NoteSynced(synced);
    }
  });
  for (std::uint64_t write = 1; write <= kWrites; ++write) {
    if (write % 3 == 0) {
      publisher.PublishWhenSynced(write, write);
      ASSERT_LT(visible, write);
    } else if (!publisher.Publish(write)) {
      committed = write;
      ASSERT_TRUE(publisher.Await(write).has_value());
    }
    committed = write;
  }
  syncer.join();
  EXPECT_EQ(visible, kWrites);
}

}  // namespace
}  // namespace firn::publisher_test
