// SPDX-License-Identifier: Apache-2.0
//
// Tests Node without an engine.
#include "cli/node/node.h"

#include <gtest/gtest.h>

namespace firn::node::node_test {
namespace {

TEST(Node, AppendsOnlyAnErrorReplyForAFailedHandler) {
  Node node;
  node.On("half",
          [](const Request&) -> Result<Reply> { return Error{ErrorCode::kNotFound, "gone"}; });
  std::string out = "before\n";
  ASSERT_TRUE(node.Answer(
      R"({"src":"c","dest":"n","body":{"type":"init","msg_id":1,"node_id":"n","node_ids":[]}})",
      out));
  out = "before\n";
  ASSERT_TRUE(node.Answer(R"({"src":"c","dest":"n","body":{"type":"half","msg_id":2}})", out));
  EXPECT_EQ(out,
            "before\n"
            R"({"src": "n", "dest": "c", "body": {"type": "error", "in_reply_to": 2, "code": 20, )"
            R"("text": "gone", "msg_id": 1}})"
            "\n");
}

TEST(Node, WritesNothingForALineItCannotAnswer) {
  Node node;
  std::string out;
  EXPECT_FALSE(node.Answer("nonsense", out));
  EXPECT_TRUE(out.empty());
}

}  // namespace

}  // namespace firn::node::node_test
