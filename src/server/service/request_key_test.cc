// SPDX-License-Identifier: Apache-2.0
#include "server/service/request_key.h"

#include <gtest/gtest.h>

#include <map>

#include "firn/v1/database.pb.h"
#include "firn/v1/kv.pb.h"

namespace firn::server::request_key_test {
namespace {

TEST(RequestKey, IsTheKeyOrTheStartOfTheRange) {
  v1::PutRequest put;
  put.set_value("never a value");
  EXPECT_EQ(KeyOfRequest(put).key, "");
  put.set_key(std::string(300, 'k'));
  EXPECT_EQ(KeyOfRequest(put).key, std::string(256, 'k'));
  v1::ScanRequest scan;
  scan.set_start("a");
  scan.set_end("b");
  EXPECT_EQ(KeyOfRequest(scan).key, "a");
}

TEST(RequestKey, DrawsEachKeyOfABatchEquallyOften) {
  v1::BatchWriteRequest batch;
  EXPECT_EQ(KeyOfRequest(batch).key, "");
  batch.add_operations()->mutable_put()->set_key("a");
  batch.add_operations()->mutable_delete_()->set_key("b");
  std::map<std::string, int> counts;
  for (int i = 0; i < 1'000; ++i) {
    ++counts[KeyOfRequest(batch).key];
  }
  EXPECT_NEAR(counts["a"], 500, 100);
  EXPECT_EQ(counts["a"] + counts["b"], 1'000);
}

TEST(KeyOfRequest, PairsAKeyWithItsOwnKeyspace) {
  const auto text_of = [](const google::protobuf::Message& request) {
    const RequestKey found = KeyOfRequest(request);
    return found.keyspace + ":" + found.key;
  };
  v1::CommitRequest commit;
  v1::Mutation& mutation = *commit.add_mutations();
  mutation.mutable_add()->set_key("hits");
  EXPECT_EQ(text_of(commit), ":hits");
  mutation.mutable_keyspace()->set_name("counters");
  EXPECT_EQ(text_of(commit), "counters:hits");
  commit.add_read_sets()->add_checks()->mutable_span()->mutable_keyspace()->set_name("users");
  EXPECT_EQ(text_of(commit), "users:");
  v1::KeyspaceRequest open;
  open.mutable_open()->set_name("users");
  EXPECT_EQ(text_of(open), "users:");
}

}  // namespace
}  // namespace firn::server::request_key_test
