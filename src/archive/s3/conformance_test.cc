// SPDX-License-Identifier: Apache-2.0
//
// Runs on the mock, or on the server of the URL in FIRN_TEST_BUCKET (tests/archive).
#include <gtest/gtest.h>

#include <cstdlib>

#include "archive/s3/bucket_store.h"
#include "archive/s3/mock_s3_testing.h"
#include "archive/s3/settings.h"
#include "archive/stores/conformance_testing.h"
#include "env/thread_scheduler.h"

namespace firn {
namespace {

std::shared_ptr<ObjectStore> OpenEmptyPrefix() {
  const std::string prefix = "a b+ü&=%41/" + std::to_string(EntropySeed()) + "/";
  if (const char* url = std::getenv("FIRN_TEST_BUCKET")) {
    std::string text = url;
    return OpenObjectStore(text.insert(text.find('?'), "/" + prefix),
                           {.part_bytes = s3::kPartBytesMin})
        .value();
  }
  struct Owner {
    s3::MockS3 bucket;
    std::shared_ptr<ObjectStore> store;
  };
  const auto owner = std::make_shared<Owner>();
  owner->bucket.SetPageSize(3);
  S3Options options = owner->bucket.Options();
  options.part_bytes = s3::kPartBytesMin;
  owner->store =
      s3::OpenBucketStore({"bucket", prefix}, options, {}, MakeThreadScheduler(1)).value();
  return {owner, owner->store.get()};
}

INSTANTIATE_TEST_SUITE_P(Bucket, ObjectStoreConformance,
                         testing::Values(StoreUnderTest{"bucket", OpenEmptyPrefix}));

TEST(BucketConformance, ListsMoreThanAPage) {
  constexpr int kThreads = 4;
  constexpr int kObjectsEach = 260;
  const auto store = OpenEmptyPrefix();
  RunInThreads(kThreads, [&](int thread) {
    for (int i = 0; i < kObjectsEach; ++i) {
      PutBytes(*store, "log/" + std::to_string(i % 3) + "/" + std::to_string(i * kThreads + thread),
               "")
          .value();
    }
  });
  const std::vector<std::string> names = NamesOf(ListAll(*store, "").value());
  ASSERT_EQ(names.size(), kThreads * kObjectsEach);
  EXPECT_EQ(NamesOf(store->List("log/", names[9], 1010).value()),
            std::vector(names.begin() + 10, names.begin() + 1020));
}

}  // namespace
}  // namespace firn
