// SPDX-License-Identifier: Apache-2.0
#include "server/service/request_key.h"

#include <gtest/gtest.h>

#include <map>

#include "firn/v1/kv.pb.h"

namespace firn::server::request_key_test {
namespace {

TEST(RequestKey, IsTheKeyOrTheStartOfTheRange) {
  v1::PutRequest put;
  put.set_value("never a value");
  EXPECT_EQ(KeyOfRequest(put), "");
  put.set_key(std::string(300, 'k'));
  EXPECT_EQ(KeyOfRequest(put), std::string(256, 'k'));
  v1::ScanRequest scan;
  scan.set_start("a");
  scan.set_end("b");
  EXPECT_EQ(KeyOfRequest(scan), "a");
}

TEST(RequestKey, DrawsEachKeyOfABatchEquallyOften) {
  v1::BatchWriteRequest batch;
  EXPECT_EQ(KeyOfRequest(batch), "");
  batch.add_operations()->mutable_put()->set_key("a");
  batch.add_operations()->mutable_delete_()->set_key("b");
  std::map<std::string, int> counts;
  for (int i = 0; i < 1'000; ++i) {
    ++counts[KeyOfRequest(batch)];
  }
  EXPECT_NEAR(counts["a"], 500, 100);
  EXPECT_EQ(counts["a"] + counts["b"], 1'000);
}

}  // namespace
}  // namespace firn::server::request_key_test
