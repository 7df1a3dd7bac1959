// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/archive_location.h"

#include <gtest/gtest.h>

namespace firn::cli::archive_location_test {
namespace {

std::string Split(std::string_view url) {
  const SplitUrl split = SplitStoreUrl(url);
  return split.parent + " " + split.name;
}

TEST(ArchiveLocation, SplitsOffTheLastName) {
  EXPECT_EQ(Split("s3://bucket/a/b/?endpoint=http://127.0.0.1:1"),
            "s3://bucket/a?endpoint=http://127.0.0.1:1 b");
  EXPECT_EQ(Split("s3://bucket/a"), "s3://bucket a");
  EXPECT_EQ(Split("s3://bucket"), "s3://bucket ");
  EXPECT_EQ(Split("file:///a%20b/c"), "/a b c");
  EXPECT_EQ(Split("/a/"), "/ a");
  EXPECT_EQ(Split("a?"), ". a?");
}

TEST(ArchiveLocation, NeverTakesAMistypedUrlForAFile) {
  for (const char* url : {"s3://bucket/a", "S3://bucket", "s3:/bucket", "gs://b/a", "file:///a"}) {
    EXPECT_TRUE(IsStoreUrl(url)) << url;
  }
  for (const char* path : {"", "-", "monday.firn", "11:42.firn", "./s3:/a", "/s3"}) {
    EXPECT_FALSE(IsStoreUrl(path)) << path;
  }
}

}  // namespace
}  // namespace firn::cli::archive_location_test
