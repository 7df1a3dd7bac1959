// SPDX-License-Identifier: Apache-2.0
#include "rpc/rope.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

namespace firn::rpc {
namespace {

TEST(Rope, AppendsSharedPiecesBehindAPartlyReadTail) {
  Rope message("<");
  message.AppendShared(std::make_shared<const std::string>("value"));
  message.Append(">");
  Rope queue("abc");
  std::string out = "-";
  EXPECT_EQ(queue.Read(out, 2), 2U);

  queue.Append(std::move(message));
  EXPECT_EQ(queue.size(), 8U);
  EXPECT_EQ(queue.Read(out, 100), 8U);
  EXPECT_EQ(out, "-abc<value>");
  EXPECT_EQ(queue.held_bytes(), 0U);
}

TEST(Rope, CountsASharedPieceUntilItIsReleased) {
  const auto value = std::make_shared<const std::string>("value");
  Rope rope;
  rope.AppendShared(value);
  rope.Append(">");
  std::string out;
  rope.Read(out, 4);
  EXPECT_EQ(rope.held_bytes(), 6U);
  EXPECT_EQ(value.use_count(), 2);

  rope.Read(out, 1);
  EXPECT_EQ(rope.held_bytes(), 1U);
  EXPECT_EQ(value.use_count(), 1);
}

}  // namespace
}  // namespace firn::rpc
