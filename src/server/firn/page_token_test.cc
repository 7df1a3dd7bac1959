// SPDX-License-Identifier: Apache-2.0

#include "server/firn/page_token.h"

#include <gtest/gtest.h>

namespace firn::server::page_token_test {
namespace {

TEST(PageToken, OpensOnlyWithIssuingSeal) {
  const PageTokenSeal seal;
  const PageToken token{
      .node = {7}, .pin = 9, .revision = 11, .query = 13, .last_key = std::string("a\0b", 3)};
  const PageTokenSeal::Opened opened = seal.Open(seal.Seal(token));
  EXPECT_TRUE(opened.is_token);
  EXPECT_EQ(opened.token, token);
  const PageTokenSeal other;
  const PageTokenSeal::Opened foreign = other.Open(seal.Seal(token));
  EXPECT_TRUE(foreign.is_token);
  EXPECT_EQ(foreign.node, NodeId{7});
  EXPECT_FALSE(foreign.token.has_value());
}

TEST(PageToken, NamesItsIssuerOnlyIfThatServesRelayedCalls) {
  std::string bytes = PageTokenSeal().Seal({.node = {7}, .pin = 9, .last_key = "key"});
  EXPECT_EQ(RelayTargetOf(bytes), NodeId{7});
  EXPECT_EQ(RelayTargetOf(bytes.substr(0, 20)), NodeId{});
  bytes[16] = 0;  // As in 0.5.0.
  EXPECT_EQ(RelayTargetOf(bytes), NodeId{});
}

TEST(PageToken, RejectsTruncatedOrModifiedBytes) {
  const PageTokenSeal seal;
  const std::string bytes = seal.Seal({.node = {1}, .pin = 2, .last_key = "key"});
  for (std::size_t length = 0; length < bytes.size(); ++length) {
    EXPECT_FALSE(seal.Open(std::string_view(bytes).substr(0, length)).token.has_value()) << length;
  }
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::string damaged = bytes;
    damaged[i] = static_cast<char>(damaged[i] ^ 0x80);
    EXPECT_FALSE(seal.Open(damaged).token.has_value()) << i;
  }
  EXPECT_FALSE(seal.Open(bytes + "x").token.has_value());
}

}  // namespace

}  // namespace firn::server::page_token_test
