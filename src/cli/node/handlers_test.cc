// SPDX-License-Identifier: Apache-2.0
//
// Tests what is too large for a transcript.
#include "cli/node/handlers.h"

#include <gtest/gtest.h>

#include "cli/node/node.h"
#include "cli/node/node_testing.h"
#include "firn/limits.h"

namespace firn::node::handlers_test {
namespace {

std::string Put(const std::string& key, const std::string& value) {
  return R"({"type": "memtable_put", "msg_id": 1, "key": ")" + key + R"(", "value": ")" + value +
         "\"}";
}

TEST(Handlers, AcceptsVeryLargeValues) {
  TestingNode node;
  node.Initialise();
  const std::string value(std::size_t{16} << 20, 'v');
  EXPECT_NE(node.SayBody(Put("huge", value)).find("memtable_put_ok"), std::string::npos);
  const std::string answer =
      node.SayBody(R"({"type": "memtable_get", "msg_id": 2, "key": "huge"})");
  EXPECT_NE(answer.find("\"value\": \"" + value + "\""), std::string::npos);
}

TEST(Handlers, RefusesKeysThatAreTooLong) {
  TestingNode node;
  node.Initialise();
  EXPECT_NE(node.SayBody(Put(std::string(kKeyBytesMax, 'k'), "v")).find("memtable_put_ok"),
            std::string::npos);
  const std::string refused = node.SayBody(Put(std::string(kKeyBytesMax + 1, 'k'), "v"));
  EXPECT_NE(refused.find(R"("code": 12, "text": "field key has 65537 bytes)"), std::string::npos)
      << refused;
}

TEST(Handlers, RefusesAScanWhoseReplyWouldBeTooLarge) {
  TestingNode store;
  store.Initialise();
  for (int i = 0; i < 10; ++i) {
    store.SayBody(Put("k" + std::to_string(i), std::string(100, 'v')));
  }
  Node node;
  PlainLog log(std::make_shared<MemoryFileSystem>(), "/");
  AddHandlers(node, store.engine(), log, 1000);
  std::string out;
  auto say = [&](const std::string& body) {
    out.clear();
    EXPECT_TRUE(node.Answer(R"({"src": "c", "body": )" + body + "}", out));
    return out;
  };
  say(R"({"type": "init", "msg_id": 1, "node_id": "n", "node_ids": []})");
  const std::string refused = say(R"({"type": "memtable_scan", "msg_id": 2})");
  EXPECT_NE(refused.find(R"("code": 12, "text": "the reply would exceed 1000 bytes)"),
            std::string::npos)
      << refused;
  EXPECT_LT(refused.size(), 200u);
  EXPECT_NE(say(R"({"type": "memtable_scan", "msg_id": 3, "limit": 7})").find("memtable_scan_ok"),
            std::string::npos);
}

TEST(Handlers, KeepsEveryAcknowledgedWriteThroughKills) {
  TestingNode node;
  for (int round = 0; round < 5; ++round) {
    node.Initialise();
    for (int i = 0; i < 500; ++i) {
      const std::string key = std::to_string(round) + "/" + std::to_string(i);
      ASSERT_NE(node.SayBody(Put(key, std::string(100, 'v'))).find("_ok"), std::string::npos);
      if (i == 250) {
        node.SayBody(R"({"type": "sstable_flush", "msg_id": 1, "memtable_size_bytes": 20000})");
      }
    }
    node.KillAndRestart();
  }
  node.Initialise();
  const std::string all = node.SayBody(R"({"type": "memtable_scan", "msg_id": 2})");
  std::size_t entries = 0;
  for (std::size_t at = all.find("\"key\""); at != std::string::npos;
       at = all.find("\"key\"", at + 1)) {
    ++entries;
  }
  EXPECT_EQ(entries, 2500u);
}

}  // namespace

}  // namespace firn::node::handlers_test
