// SPDX-License-Identifier: Apache-2.0
#include "server/access/user_token.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "etcd/auth.h"

namespace firn::server::user_token_test {
namespace {

TEST(UserToken, RoundTripsThroughText) {
  for (const char* user : {"ann", "a.b.2", "", "Zoë", "two words", "100%", "%41"}) {
    const UserToken token{.user = user, .node = {12}, .signature = std::string("\0\xff sig", 6)};
    const std::string text = Encode(token);
    EXPECT_TRUE(std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7F; })) << text;
    EXPECT_EQ(DecodeUserToken(text), token);
  }
}

TEST(UserToken, RejectsMalformedText) {
  for (const char* text : {"", "ann", "ann.1", "ann.1.0", "ann.1.0g", "ann.x.00", "ann.-1.00",
                           "ann..00", "a%4.1.00", "a%.1.00", "a%zz.1.00"}) {
    EXPECT_FALSE(DecodeUserToken(text)) << text;
  }
}

TEST(UserToken, TheSignatureCoversUserPasswordAndNonce) {
  etcd::AuthState state;
  state.users["ann"] = {.password_hash = "h", .roles = {}};
  state.users["bob"] = {.password_hash = "h", .roles = {}};
  state.nonce = "n";
  const std::string ann = SignedBytes(state, "ann");
  EXPECT_NE(ann, SignedBytes(state, "bob"));
  state.users["ann"].roles = {"readers"};
  EXPECT_EQ(ann, SignedBytes(state, "ann"));
  state.users["ann"].password_hash = "other";
  EXPECT_NE(ann, SignedBytes(state, "ann"));
  state.users["ann"].password_hash = "h";
  state.nonce = "m";
  EXPECT_NE(ann, SignedBytes(state, "ann"));
}

}  // namespace
}  // namespace firn::server::user_token_test
